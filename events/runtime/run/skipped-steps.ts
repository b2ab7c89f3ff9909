// Finds a replay that takes another path than the journal shows, for example because a step's name contains the time.

import type { SkippedStep } from "../../runs/function.ts";
import { replayable } from "../../runs/interruptions.ts";
import type { RunContext } from "../context.ts";
import { resumedStep } from "./blocked.ts";

export interface ReplayWatch {
  /** Call it whenever the handler starts a step. */
  entered(step: string): void;
  /** Whether the handler has not reached every recorded step yet. */
  isBehind(): boolean;
  skipped(): SkippedStep | undefined;
}

/** Watches one pass of a handler. Only a site's functions are watched, because built-in functions have revisions and tests for this. */
export function watchReplay({ journal, spec }: RunContext): ReplayWatch {
  const before = spec.declaration ? replayable(journal.entries) : [];
  const unreached = new Set(before.flatMap((entry) => (entry.is === "done" || entry.is === "intent" ? entry.step : [])));
  // The runtime records these two steps itself, so the handler need not reach them.
  for (const step of [resumedStep, spec.notes?.step]) if (step !== undefined) unreached.delete(step);
  const begun = new Set(before.flatMap((entry) => ("step" in entry ? entry.step : [])));
  const failed = new Set(before.flatMap((entry) => (entry.is === "failed" ? entry.step : [])));
  let instead: string | undefined;
  const retried = new Set<string>();
  return {
    entered(step) {
      if (unreached.delete(step) || unreached.size === 0 || step === spec.notes?.step) return;
      if (!begun.has(step)) instead ??= step;
      else if (instead === undefined && failed.has(step)) retried.add(step);
    },
    isBehind: () => unreached.size > 0,
    skipped() {
      const [step] = unreached;
      // A step whose error the handler had caught may succeed in a replay. Leaving out the steps of its `catch` is then correct.
      if (step === undefined || journal.entries.some((entry) => entry.is === "done" && retried.has(entry.step))) return undefined;
      return { step, instead };
    },
  };
}
