import { lightsout } from "../problems/command.ts";
import type { Problem } from "../problems/problem.ts";
import { endingText, outcomeOfRun } from "../runs/outcome.ts";
import type { RunSummary } from "../runs/runs.ts";
import type { RuntimeContext } from "../runtime/context.ts";
import { shareReadings } from "../util/memoize.ts";

/** How many finished runs a worker reads when it starts. */
const lookBack = 1000;

type Following = Pick<RuntimeContext, "clock" | "store">;

/**
 * Returns a function that lists the last finished run of each function and key, oldest first, if `counts` accepts that run. Each call reads
 * only the runs that have ended since the last one.
 *
 * @param holdsMs how long a run is listed
 */
export function followEndings(
  { clock, store }: Following,
  holdsMs: number,
  counts: (run: RunSummary) => boolean,
): () => Promise<readonly RunSummary[]> {
  const ended = new Map<string, RunSummary>();
  let after: number | undefined;
  return shareReadings(async () => {
    const until = await store.log.position("runs");
    after ??= Math.max(0, until - lookBack);
    for (const { data } of until > after ? await store.log.read("runs", "*.*", { after }) : []) {
      const run = data as unknown as RunSummary;
      ended.delete(`${run.function} ${run.key}`);
      if (counts(run)) ended.set(`${run.function} ${run.key}`, run);
    }
    after = until;
    for (const [key, { updatedAt }] of ended) if (clock.now() - Date.parse(updatedAt) > holdsMs) ended.delete(key);
    return [...ended.values()];
  });
}

/**
 * Returns a function that lists the runs that were refused lately, and not tried again.
 *
 * @param holdsMs what has refused a run may be over after this time
 */
export const followRefusals = (runtime: Following, holdsMs: number): (() => Promise<readonly RunSummary[]>) =>
  followEndings(runtime, holdsMs, (run) => outcomeOfRun(run)?.status === "refused");

/** The same problem, whose advice begins with why its order was refused. */
export function afterRefusal(problem: Problem, refused: RunSummary | undefined): Problem {
  const outcome = refused && outcomeOfRun(refused);
  if (!refused || !outcome || problem.hands !== undefined) return problem;
  const why = [...(problem.why === undefined ? [] : [problem.why]), `The last attempt was refused: ${endingText(outcome)}`].join(" · ");
  const commands = [lightsout("show", refused.run), ...problem.commands];
  return { ...problem, why, hands: "Fix the cause of the refusal, then try again", commands };
}
