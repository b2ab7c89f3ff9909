import type { Happening } from "./happenings.ts";
import { type History, type Result, simulate, type Violation } from "./simulation.ts";

/** The maximum number of shorter histories to try. Each can take several seconds. */
const maxTries = 80;
const shortPause = 600;

/**
 * Searches for the shortest history that violates the same invariant. Drops the happenings after the violation and all others that are not
 * needed, tries a single process, and shortens long pauses.
 */
export async function shrink(history: History, { invariant, at }: Violation): Promise<{ history: History; result: Result }> {
  let tries = 0;
  let best = history;
  let result = await simulate(history, { only: invariant });
  const attempt = async (next: History): Promise<boolean> => {
    if (tries >= maxTries) return false;
    tries += 1;
    const now = await simulate(next, { only: invariant });
    if (now.violations.length === 0) return false;
    best = next;
    result = now;
    return true;
  };

  await attempt({ ...best, happenings: best.happenings.filter((one) => one.at <= at) });
  // Shorten all pauses first. Most defects do not depend on them, and the other attempts then run ten times as fast.
  await attempt({ ...best, happenings: best.happenings.reduce<readonly Happening[]>(appendSoon, []) });
  for (let size = Math.ceil(best.happenings.length / 2); size >= 1; size = size === 1 ? 0 : Math.ceil(size / 2)) {
    for (let from = best.happenings.length - size; from > -size; from -= size) {
      const start = Math.max(0, from);
      await attempt({ ...best, happenings: best.happenings.toSpliced(start, size) });
    }
  }
  if (best.processes > 1) await attempt({ ...best, processes: 1 });
  for (let index = 0; index < best.happenings.length; index += 1) {
    const pause = (best.happenings[index]?.at ?? 0) - (best.happenings[index - 1]?.at ?? 0);
    if (pause > shortPause) await attempt({ ...best, happenings: earlier(best.happenings, index, pause - shortPause) });
  }
  return { history: best, result };
}

/** Appends `next`, and limits the pause before it to `shortPause`. */
function appendSoon(before: readonly Happening[], next: Happening, index: number, all: readonly Happening[]): readonly Happening[] {
  const pause = Math.min(shortPause, next.at - (all[index - 1]?.at ?? 0));
  return [...before, { ...next, at: (before.at(-1)?.at ?? 0) + pause }];
}

/** Moves all happenings from `index` on earlier by `by` seconds. */
const earlier = (happenings: readonly Happening[], index: number, by: number): readonly Happening[] =>
  happenings.map((one, place) => (place < index ? one : { ...one, at: one.at - by }));
