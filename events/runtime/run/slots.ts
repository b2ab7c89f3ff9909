import { functionsIn } from "../../chain.ts";
import type { RunContext } from "../context.ts";
import { countedCrashes, isWaitingInStep, noteExecuting } from "./crashes.ts";

/**
 * Names the slots that a run uses. Each of a site's functions has its own, also a replacement, so one that hangs delays only itself. So do
 * the built-in runs that an added function causes: they must neither crowd out recoveries nor wait for that function's steps.
 */
export function poolOf({ event, runtime: { specs }, spec }: Pick<RunContext, "event" | "runtime" | "spec">): string | undefined {
  if (spec.own) return `of ${spec.id}`;
  const cause = functionsIn(event).findLast((id) => specs.some((one) => one.id === id && one.own === "added"));
  return cause && `caused by ${cause}`;
}

/**
 * Waits for one of the run's slots, and does `work` in it.
 *
 * @param isPartOfWait the work only checks whether a wait for a guard or a person is over, so a crash meanwhile does not count
 */
export function withSlot<Result>(context: RunContext, work: () => Promise<Result>, isPartOfWait = false): Promise<Result> {
  const { journal, runtime, spec } = context;
  const { slots } = runtime;
  const { lane } = spec.on;
  const pool = poolOf(context);
  if (isPartOfWait || countedCrashes(journal.entries) === undefined) return slots.with(lane, work, pool);
  const recorded = async (): Promise<Result> => {
    await noteExecuting(context, true);
    try {
      return await work();
    } finally {
      await noteExecuting(context, !isWaitingInStep(journal.entries));
    }
  };
  const queue = (): Promise<Result> => slots.with(lane, recorded, pool);
  return slots.isFull(lane, pool) ? noteExecuting(context, false).then(queue) : queue();
}
