import type { Happening } from "./happenings.ts";

/** Plays each happening that has a cue once. Returns a function that takes the lines to match. */
export function createCues(happenings: readonly Happening[], play: (happening: Happening) => void): (line: string) => void {
  const waiting = new Set(happenings.filter(({ cue }) => cue));
  return (line) => {
    for (const happening of waiting) {
      if (!happening.cue?.test(line)) continue;
      waiting.delete(happening);
      play(happening);
    }
  };
}
