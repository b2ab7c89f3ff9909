// Counts the crashes of Lightsout during which a run was executing, so that a run that causes them is not replayed for ever.
//
// A journal does not show whether its run is in a probe, between two probes, or waiting for a slot. So from a crash until it next makes
// progress, a run also records whether it is executing. Runs that have seen no crash do not make that extra write.

import type { Entry } from "../../runs/journal.ts";
import { isReleased } from "../../runs/journal-queries.ts";
import { claimStep, settleStep } from "../../runs/step-names.ts";
import { machineRecord } from "../../store/typed-records.ts";
import { explain } from "../../util/errors.ts";
import type { RunContext } from "../context.ts";

/** A run parks after this many crashes in a row. */
export const maxCrashes = 3;

/** For each run that is executing after a crash: the id of the newest journal entry at the time when the run began executing. */
const executing = machineRecord<{ readonly after: string }>("seen", "executing.", { isHeartbeat: true });

const isBookkeeping = ({ is }: Entry): boolean => is === "fenced" || is === "released" || is === "judged";
/** An intent counts as a wait, because the run then waits for the effect of its action. */
const isWait = ({ is }: Entry): boolean => ["waiting", "asked", "parked", "intent", "resumed"].includes(is);

function lastWait(entries: readonly Entry[]): Entry | undefined {
  const last = entries.findLast((entry) => !isBookkeeping(entry));
  return last && isWait(last) ? last : undefined;
}

/** Whether the journal of a run that has its machine ends in a wait. A replay then only leads back to that wait. */
export function isWaitingInStep(entries: readonly Entry[]): boolean {
  const wait = lastWait(entries);
  return wait !== undefined && !(wait.is === "waiting" && (wait.step === claimStep || wait.step === settleStep));
}

const isRepeat = (entry: Entry, earlier: Entry): boolean =>
  entry.is === earlier.is && ["step", "attempt"].every((key) => Reflect.get(entry, key) === Reflect.get(earlier, key));

/** The crashes that were counted at the last takeover; `undefined` if there was no crash, or the run has made progress since. */
export function countedCrashes(entries: readonly Entry[]): number | undefined {
  const at = entries.findLastIndex(({ is }) => is === "fenced");
  const takeover = entries[at];
  if (takeover?.is !== "fenced" || takeover.crashes === undefined) return undefined;
  // Each replay writes some entries again, such as a pending cleanup or a short wait.
  const isProgress = (entry: Entry): boolean => {
    if (isBookkeeping(entry) || entry.is === "resumed") return false;
    return entry.is === "parked" || entry.is === "word" || !entries.some((earlier, index) => index < at && isRepeat(entry, earlier));
  };
  return entries.slice(at).findLast(isProgress) ? undefined : takeover.crashes;
}

/**
 * Returns the crash count for the `fenced` entry with which a worker takes a run over.
 *
 * @param isOwn this worker gave the run up itself, so nothing has crashed
 */
export async function crashesAtTakeover({ journal: { entries }, name, runtime }: RunContext, isOwn: boolean): Promise<number | undefined> {
  if (isReleased(entries)) return undefined;
  const counted = countedCrashes(entries);
  if (isOwn) return counted;
  if (counted === undefined) return lastWait(entries) ? 0 : 1;
  // The run had already reached the limit, but Lightsout crashed again before the run could be parked.
  if (counted >= maxCrashes) return counted;
  const record = await executing.get(runtime.store, name.run);
  const at = entries.findIndex(({ id }) => id === record?.after);
  const wasExecuting = at !== -1 && !entries.slice(at + 1).some((entry) => entry.is === "fenced" || isWait(entry));
  return wasExecuting ? counted + 1 : 0;
}

/** Records whether a crash would count against the run now. */
export async function noteExecuting(context: RunContext, isExecuting: boolean): Promise<void> {
  const { entries } = context.journal;
  if (countedCrashes(entries) !== undefined) await writeRecord(context, isExecuting ? entries.at(-1)?.id : undefined);
}

/** Removes the record when an execution has ended, even if an earlier worker wrote it. */
export async function forgetExecuting(context: RunContext): Promise<void> {
  if (context.journal.entries.some((entry) => entry.is === "fenced" && entry.crashes !== undefined)) await writeRecord(context, undefined);
}

/** Never throws: a run must reach its outcome even on a full disk. */
async function writeRecord({ control, name: { run }, runtime: { log, store } }: RunContext, after: string | undefined): Promise<void> {
  if (control.signal.aborted) return;
  const next = after === undefined ? null : { after };
  await executing
    .change(store, run, (now) => (now?.after === after ? undefined : next))
    .catch((error: unknown) => log.note("warn", `run ${run}: cannot record whether it is executing: ${explain(error)}`, { run }));
}
