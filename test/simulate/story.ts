import type { Fact, RunName } from "#events";
import { line } from "#functions/testing/mod.ts";

/** A readable log of a simulation. */
export interface Story {
  tell(who: string, what: string): void;
  fact(process: string, run: RunName, fact: Fact): void;
  note(process: string, level: string, message: string): void;
  lines(): readonly string[];
  /** When something last happened, including repeated lines that were left out. */
  lastToldAt(): number;
}

/** The journal entries that the story shows: a run's start, questions, waits, acts and end. */
const shownFacts = new Set<Fact["is"]>([
  "started",
  "intent",
  "outcome",
  "asked",
  "decided",
  "parked",
  "word",
  "waiting",
  "fenced",
  "inherited",
  "finished",
  "judged",
  "interrupted",
  "restarted",
]);

const maxRepeats = 3;
/** After such a pause, a repeated line is printed again. */
const pauseMs = 20 * 60_000;

export function createStory(now: () => number, onLine?: (line: string) => void): Story {
  const lines: string[] = [];
  const before = new Map<string, { readonly times: number; readonly at: number }>();
  let lastToldAt = 0;
  const tell: Story["tell"] = (who, what) => {
    lastToldAt = now();
    // Print a repeated line at most three times.
    const alike = what.replace(/[0-9a-f]{6,}|\d{4}-\S+Z/g, "");
    const last = before.get(alike);
    const times = last && now() - last.at < pauseMs ? last.times + 1 : 1;
    before.set(alike, { times, at: now() });
    if (times <= maxRepeats) lines.push(`${when(now())}  ${who.padEnd(12)} ${what}${times === maxRepeats ? "  (and so on)" : ""}`);
    onLine?.(what);
  };
  return {
    tell,
    fact(process, { function: name, key, run }, fact) {
      if (!shownFacts.has(fact.is)) return;
      tell(process, `${key} ${name} ${run.slice(0, 6)}: ${line({ ...fact, v: 1, id: "", by: "", at: 0 })}`);
    },
    note: (process, level, message) => tell(process, `(${level}) ${message}`),
    lines: () => lines,
    lastToldAt: () => lastToldAt,
  };
}

/** Formats a duration for people. */
export function ago(ms: number): string {
  if (ms < 2 * 60_000) return `${Math.round(ms / 1000)} s`;
  return ms < 3 * 3_600_000 ? `${Math.round(ms / 60_000)} minutes` : `${Math.round(ms / 3_600_000)} hours`;
}

/** Day and time of day. */
function when(ms: number): string {
  const two = (value: number) => String(Math.floor(value)).padStart(2, "0");
  const seconds = ms / 1000;
  return `day ${1 + Math.floor(seconds / 86_400)} ${two((seconds / 3600) % 24)}:${two((seconds / 60) % 60)}:${two(seconds % 60)}`;
}
