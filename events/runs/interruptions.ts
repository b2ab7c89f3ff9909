import type { Restored } from "../store/restored.ts";
import type { Entry, Fact, InterruptionCause, Obligation } from "./journal.ts";
import { inheritedMarks, openObligations } from "./journal-queries.ts";
import type { ActVerb } from "./permit.ts";

// A journal is replayed only by the revision that wrote it. Any other worker writes `interrupted`, makes the machine safe, and then ends
// the run, parks it, or writes `restarted` and calls the function as if for the first time. The run keeps its id, and with it its claim,
// its place among the orders, its reservations, and whoever waits for its end.

type Of<Is extends Fact["is"]> = Extract<Entry, { is: Is }>;

/** The step at which an interrupted run parks if it cannot go on by itself. */
export const restOfWork = "the rest of its work";

/** The step at which a run parks after repeated crashes. A journal does not name the step that is in progress. */
export const crashedStep = "the step that was executing";

/** The entries since the run last began: at its start, or anew. */
export function sinceBeginning(entries: readonly Entry[]): readonly Entry[] {
  const begun = entries.findLastIndex(({ is }) => is === "restarted");
  return begun === -1 ? entries : entries.slice(begun);
}

/** The revision under which the run last began. A function that declares none has revision 0, and so has a journal that names none. */
export function revisionOf(entries: readonly Entry[]): number {
  const [begun] = sinceBeginning(entries);
  return (begun?.is === "started" || begun?.is === "restarted" ? begun.revision : undefined) ?? 0;
}

/** The entry that has interrupted the run, unless the run has begun anew since. */
export const interruptionOf = (entries: readonly Entry[]): Of<"interrupted"> | undefined =>
  sinceBeginning(entries).findLast((entry) => entry.is === "interrupted");

/** Whether the run's event is in the backup from which the store was last restored, and the run has not been interrupted for that. */
export function predatesRestore(entries: readonly Entry[], restored: Pick<Restored, "position"> | undefined): boolean {
  const [started] = entries;
  if (!restored || started?.is !== "started" || started.position > restored.position) return false;
  return !entries.some((entry) => entry.is === "interrupted" && entry.position === restored.position);
}

/** Why the function must not replay this journal; `undefined` if it may. Nothing else decides that. */
export function whyNotReplayed(
  spec: { readonly revision?: number | undefined },
  entries: readonly Entry[],
  restored?: Restored,
): InterruptionCause | undefined {
  if (predatesRestore(entries, restored)) return "restored";
  return interruptionOf(entries)?.cause ?? (revisionOf(entries) === (spec.revision ?? 0) ? undefined : "revision");
}

/**
 * The entries in which steps find their results. Making a run safe has no revision, so each worker does it from the top, by what the run
 * has done to its machine.
 */
export function replayable(entries: readonly Entry[]): readonly Entry[] {
  const own = sinceBeginning(entries);
  if (!own.some(({ is }) => is === "interrupted")) return own;
  return own.slice(own.findLastIndex(({ is }) => is === "interrupted" || is === "fenced"));
}

/** The entries in which people's approvals count. A restored store may lack what has used an approval up. */
export function withValidApprovals(entries: readonly Entry[]): readonly Entry[] {
  const own = sinceBeginning(entries);
  return own.slice(own.findLastIndex((entry) => entry.is === "interrupted" && entry.cause === "restored") + 1);
}

/** The kinds of marks that were on the machine when the steps began: those of earlier runs, and those from before an interruption. */
export function marksFound(entries: readonly Entry[]): Obligation["kind"][] {
  const own = replayable(entries);
  return [...openObligations(entries.slice(0, entries.length - own.length)).map(({ kind }) => kind), ...inheritedMarks(own)];
}

/** An attempt of an act, and the last that is known of it. */
export type PastAct = Of<"intent"> & { readonly outcome?: Of<"outcome"> };

/** The acts that have happened since the run last began, or may have, oldest first. */
export function pastActs(entries: readonly Entry[]): PastAct[] {
  const acts: PastAct[] = [];
  for (const entry of sinceBeginning(entries)) {
    if (entry.is === "intent") acts.push(entry);
    if (entry.is !== "outcome" || entry.result === "already") continue;
    const index = acts.findLastIndex(({ attempt, step }) => step === entry.step && attempt <= entry.attempt);
    const act = acts[index];
    if (act) acts[index] = { ...act, outcome: entry };
  }
  return acts.filter(({ outcome }) => outcome?.result !== "not-done");
}

/** Whether the run has done an act after which its function must not simply begin anew. */
export function isCommitted(
  { ifInterrupted }: { readonly ifInterrupted?: { readonly after: readonly ActVerb[] } | undefined },
  acts: readonly Pick<PastAct, "verb">[],
): boolean {
  return acts.some(({ verb }) => (ifInterrupted ? ifInterrupted.after.includes(verb) : verb !== "cordon"));
}
