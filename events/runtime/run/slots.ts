import { functionsIn } from "../../bus/chain.ts";
import type { RunContext } from "../context.ts";
import { countedCrashes, isWaitingInStep, noteExecuting } from "./crashes.ts";

/**
 * Returns the name of the slot pool that a run uses. Each of a site's functions, including a replacement, has its own pool, so a function
 * that hangs delays only itself. The built-in runs that an added function causes get a separate pool too, because they must neither crowd
 * out recoveries nor wait for that function's steps.
 */
export function poolOf({ event, runtime: { specs }, spec }: Pick<RunContext, "event" | "runtime" | "spec">): string | undefined {
  if (spec.own) return `of ${spec.id}`;
  const cause = functionsIn(event).findLast((id) => specs.some((one) => one.id === id && one.own === "added"));
  return cause && `caused by ${cause}`;
}

/** Calls `listener` every 5 s, first after 5 to 10 s, until the returned function is called. Quick work thus needs no timer of its own. */
export function whileSlow({ runtime }: RunContext, listener: () => void): () => void {
  let isSlow = false;
  return runtime.workTimer.join(() => {
    if (isSlow) listener();
    isSlow = true;
  });
}

/**
 * Waits for one of the run's slots, and does `work` in it. Slow work of a built-in function continues without its slot, so that a rack of
 * silent BMCs cannot delay the recovery of other machines.
 *
 * @param isPartOfWait the work only checks whether a wait for a guard or a person is over, so a crash meanwhile does not count
 */
export function withSlot<Result>(context: RunContext, work: () => Promise<Result>, isPartOfWait = false): Promise<Result> {
  const { journal, runtime, spec } = context;
  const { slots } = runtime;
  const { lane } = spec.on;
  const pool = poolOf(context);
  const take = (task: () => Promise<Result>): Promise<Result> =>
    slots.with(lane, (release) => (spec.hasBackstop ? task().finally(whileSlow(context, release)) : task()), pool);
  if (isPartOfWait || countedCrashes(journal.entries) === undefined) return take(work);
  const recorded = async (): Promise<Result> => {
    await noteExecuting(context, true);
    try {
      return await work();
    } finally {
      await noteExecuting(context, !isWaitingInStep(journal.entries));
    }
  };
  const queue = (): Promise<Result> => take(recorded);
  return slots.isFull(lane, pool) ? noteExecuting(context, false).then(queue) : queue();
}
