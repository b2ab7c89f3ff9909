import { backoffMs, cut, minuteMs, type RunSummary } from "#events";
import type { NotifierContext } from "./context.ts";

/** The line that a message shows for one run. `changes` counts the edits that the line has caused. */
interface Shown {
  readonly line: string | undefined;
  readonly changes: number;
  readonly readAfter: number;
}

const longestPauseMs = 15 * minuteMs;

/** Says why rollouts are waiting. Services limit the number of edits, so a line that changes often is renewed less and less often. */
export function createObstacleLines({ operator, runtime: { clock } }: NotifierContext): (runs: readonly RunSummary[]) => Promise<string[]> {
  const shown = new Map<string, Shown>();

  async function lineOf(summary: RunSummary): Promise<string | undefined> {
    const before = shown.get(summary.run) ?? { line: undefined, changes: 0, readAfter: 0 };
    if (clock.mono() < before.readAfter) return before.line;
    const obstacle = summary.status === "waiting" ? (await operator.rollout?.(summary))?.obstacle : undefined;
    const line = obstacle && cut(`Delayed: ${obstacle}`, 500);
    const changes = before.changes + Number(line !== before.line);
    const pauseMs = backoffMs(minuteMs / 2, line === before.line ? 0 : changes, longestPauseMs);
    shown.set(summary.run, { line, changes, readAfter: clock.mono() + pauseMs });
    return line;
  }

  return async (runs) => {
    // A run that is no longer asked about has ended.
    for (const [run, { readAfter }] of shown) if (clock.mono() > readAfter + longestPauseMs) shown.delete(run);
    return (await Promise.all(runs.map(lineOf))).filter((line) => line !== undefined);
  };
}
