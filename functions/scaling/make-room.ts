import { explain, LightsoutError, listed, podBlocked, RefusedError } from "#events";
import { defineRunbook } from "../shared/define/runbook.ts";
import { previewMakeRoom } from "../shared/previews/nodes.ts";
import { beginningAnew } from "../shared/steps/bring-back.ts";
import { cordon } from "../shared/steps/service.ts";
import { removeOwnCordon } from "../shared/steps/uncordon.ts";
import { evictAll, findEvictable, readMove, recordMove, untilReplaced, untilRoomIsUsed } from "./steps/moving-pods.ts";

/**
 * Evict the pods that keep a pending pod off a machine, in a pool with `scale.consolidate` or `scale.drain`. The pods must have room on
 * other machines in service. The machine is cordoned until their replacements are scheduled. A move that does not help is not repeated.
 */
export default defineRunbook(
  {
    id: "make-room",
    revision: 1,
    ifInterrupted: beginningAnew,
    on: podBlocked,
    acts: ["cordon"],
    aim: "on",
    timeout: "2h",
    traits: {
      operation: "a move of pods",
      worksOn: "machine",
      takesOverFrom: [],
      quietHours: "ignores",
      mayRestartOneOfTwo: false,
      ifParentTimesOut: "continue",
      label: "Making room",
      phrases: ["is making room for a pod", "made room for a pod", "did not make room for a pod"],
      preview: previewMakeRoom,
    },
  },
  async ({ event, step, ports }) => {
    const { evicts, machine } = event.data;
    const { run } = step.self;
    const move = await step.read("check the move", () => readMove(event.data, run, ports), { brief: true });
    await step.run("record the move", () => recordMove(move, {}, ports));

    const failure = await failureOf(async () => {
      const pods = await findEvictable(move, step, ports);
      await cordon(machine, step, ports);
      const stopped = await failureOf(() => evictAll(move, pods, step, ports));
      // Some of the pods may have been evicted before a failure.
      await untilReplaced(move, stopped === undefined, step, ports);
      await removeOwnCordon(machine, step, ports);
      if (stopped) throw stopped;
      await untilRoomIsUsed(move, step, ports);
    });

    const outcome = failure && { why: failure.message };
    await step.run("record the result of the move", () => recordMove(move, outcome, ports));
    if (failure) throw failure;
    return `moved ${listed(evicts)} to make room for ${move.pod}`;
  },
);

/** Returns a failure as a refusal, because nothing is wrong with the machine. The scaler reports the pod that still waits. */
async function failureOf(work: () => Promise<void>): Promise<RefusedError | undefined> {
  try {
    await work();
    return undefined;
  } catch (error) {
    if (!(error instanceof LightsoutError)) throw error;
    return error instanceof RefusedError ? error : new RefusedError(explain(error));
  }
}
