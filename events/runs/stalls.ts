// Reads from a journal whether a run is stuck before an action, which is different from not knowing the outcome of an action.
import { crashedStep, restOfWork } from "./interruptions.ts";
import type { Entry } from "./journal.ts";
import { hasActed } from "./journal-queries.ts";

/** The entries that a retry or a takeover writes. */
const betweenRetries: readonly Entry["is"][] = ["intent", "obliged", "cleared", "fenced", "released", "resumed"];

/** The wait of a recovery for a device that does not take its request. The wait lasts through retries that fail too. */
export function stallOf(entries: readonly Entry[]): Extract<Entry, { is: "waiting" }> | undefined {
  const last = entries.findLast((entry) => !betweenRetries.includes(entry.is) && !(entry.is === "outcome" && entry.sent === false));
  return last?.is === "waiting" && last.stalled ? last : undefined;
}

/** Whether the step at which a run is parked has certainly had no effect. */
export function hadNoEffect(entries: readonly Entry[], step: string): boolean {
  if (step === crashedStep || step === restOfWork) return false;
  return !hasActed(entries.filter((entry) => "step" in entry && entry.step === step));
}
