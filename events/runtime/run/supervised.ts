// The operations on a run that the supervisor of a site's code may use. That code is in another process, which may hang or exit at any
// time.

import type { Step } from "../../runs/function.ts";
import { hasActed, openObligations, unresolvedIntent } from "../../runs/journal-queries.ts";
import { explain } from "../../util/errors.ts";
import { RunEnd } from "../control.ts";
import { park } from "./act-journal.ts";
import { settleIntents } from "./interrupt.ts";
import type { StepMemory } from "./step-memory.ts";

export interface SupervisedRun {
  /** Whether the run has acted on its machine or marked it, and should therefore be allowed to finish. */
  hasChanged(): boolean;
  /**
   * Calls `listener` if the run was ended and its handler does not return, although no step is open. Returns a function that stops
   * listening.
   */
  onOverdue(listener: (end: RunEnd) => void): () => void;
  /** Gives the run up as a dead worker would. The run writes and sends nothing more, and is then taken over and replayed. */
  drop(): void;
  /** Ends the run without calling its handler. Its open actions are observed first, and the run is parked if an outcome stays unknown. */
  fail(error: Error): Promise<never>;
}

/** Keyed by `step.self`, which all copies of a `Step` share. */
const memories = new WeakMap<Step["self"], StepMemory>();

export const supervise = (step: Step, memory: StepMemory): void => void memories.set(step.self, memory);

/** Returns the run of a site's function that these steps belong to, or `undefined` in a plan. */
export function supervisedRunOf(step: Step): SupervisedRun | undefined {
  const memory = memories.get(step.self);
  if (!memory) return undefined;
  const { context } = memory;
  const { control, journal, runtime } = context;
  return {
    hasChanged: () => hasActed(journal.entries) || openObligations(journal.entries).length > 0,
    onOverdue: (listener) =>
      runtime.workTimer.join(() => {
        if (control.ended && !memory.open) listener(new RunEnd(control.ended));
      }),
    drop() {
      control.abort.abort();
      control.end({ kind: "stopped" });
    },
    async fail(error) {
      await settleIntents(context);
      const unknown = unresolvedIntent(journal.entries);
      if (!unknown) throw error;
      return park(context, unknown.step, `${explain(error)}, and it is unknown whether ${unknown.verb} happened`);
    },
  };
}
