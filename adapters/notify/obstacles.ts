import {
  backoffMs,
  builtinTypeOf,
  cut,
  isHeldBack,
  kubernetesUpgradeRequested,
  minuteMs,
  type RunSummary,
  sourceOfRun,
  waitsToStartChild,
} from "#events";
import type { NotifierContext } from "./context.ts";

/** The line that a message shows for one run. `changes` counts the edits that the line has caused. */
interface Shown {
  readonly line: string | undefined;
  readonly changes: number;
  readonly readAfter: number;
}

const longestPauseMs = 15 * minuteMs;

/** Says why rollouts are waiting. Services limit the number of edits, so a line that changes often is renewed less and less often. */
export function createObstacleLines({
  operator,
  runtime: { clock, picture, site },
}: NotifierContext): (runs: readonly RunSummary[]) => Promise<string[]> {
  const shown = new Map<string, Shown>();

  async function obstacleOf(summary: RunSummary): Promise<string | undefined> {
    if (builtinTypeOf(summary.event) !== kubernetesUpgradeRequested.type) return (await operator.rollout?.(summary))?.obstacle;
    // A Kubernetes upgrade has no table of machines that could name the obstacle.
    if (waitsToStartChild(summary)) return summary.reason;
    const source = sourceOfRun(site, summary.run);
    const runs = (await picture.records<RunSummary>("runs")).values();
    const child = runs.find(({ value }) => value.event?.source === source && isHeldBack(value))?.value;
    return child && `${child.key}: ${child.reason}`;
  }

  async function lineOf(summary: RunSummary): Promise<string | undefined> {
    const before = shown.get(summary.run) ?? { line: undefined, changes: 0, readAfter: 0 };
    if (clock.mono() < before.readAfter) return before.line;
    const obstacle = summary.status === "waiting" ? await obstacleOf(summary) : undefined;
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
