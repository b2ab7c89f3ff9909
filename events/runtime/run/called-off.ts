// Returns a machine to service if its run is cancelled after the cordon, or if its restart is no longer needed by then.

import type { ActIntent } from "../../runs/function.ts";
import { type Entry, RunLostError } from "../../runs/journal.ts";
import { inheritedMarks, isUncordon } from "../../runs/journal-queries.ts";
import { explain } from "../../util/errors.ts";
import { Approved } from "../approved.ts";
import type { RunContext } from "../context.ts";
import type { End } from "../control.ts";
import { withinTime } from "./limited-work.ts";
import { isUndoable, ownMarks } from "./reason.ts";
import { persist } from "./waits.ts";

type Finish = Extract<End, { kind: "finish" }>;

/** The part of the cluster's port that is needed here. */
interface Uncordoning {
  uncordon(machine: string, by: { readonly run: string; readonly inherited: readonly string[] }, signal: AbortSignal): Promise<unknown>;
}

const step = "call it off";
const attempts = 6;
/** Enough for a read, and a write that waits for an admission webhook. */
const attemptMs = 50_000;
const pauseMs = 10_000;

/** The end of a run whose restart is not needed. */
export const needless = (reason: string): Finish => ({ kind: "finish", status: "ok", code: "needless", reason, isCalledOff: true });

/** Like `needless`, for the case that nothing has restarted the machine and the reason for the restart has gone by itself. */
export const reasonGone = (why: string): Finish => ({ ...needless(`no restart was needed, because ${why}`), isSkipped: true });

export const alertResolved: Finish = reasonGone("the alert was resolved");

/** Whether a freeze or a hold forbids changes to the run's machine. Also true if that cannot be checked. */
export async function isLeftAlone({ event, name, runtime, spec }: RunContext): Promise<boolean> {
  const intent: ActIntent = {
    run: name.run,
    function: spec,
    event,
    step,
    machine: name.key,
    verb: "cordon",
    first: false,
    approved: new Approved([], []),
    observed: { is: "not-done", seen: "cordoned" },
  };
  const guards = runtime.guards.filter((guard) => guard.name === "freeze" || guard.name === "hold");
  const verdicts = await Promise.all(guards.map((guard) => guard.check(intent).catch(() => undefined)));
  return verdicts.some((verdict) => verdict?.says !== "allow");
}

/** The end that `backInService` has recorded. The run must not continue after that, because its cordon may be gone. */
export function recordedEnd(entries: readonly Entry[]): Finish | undefined {
  const entry = entries.findLast((one) => one.is === "done" && one.step === step && one.effect === "end");
  return entry?.is === "done" ? (entry.result as unknown as Finish) : undefined;
}

/** Removes the cordon of a run that was called off, if the run has changed nothing else. Returns the end to record. */
export async function backInService(context: RunContext, end: Finish): Promise<Finish> {
  const entries = sinceLastUncordon(context.journal.entries);
  if (!isCalledOff(context.journal.entries, end) || ownMarks(entries).length === 0 || !isUndoable(entries)) return end;
  // An inherited cordon stays, because the earlier run left it for a different reason.
  const mayUncordon = !inheritedMarks(entries).includes("cordon") && !(await isLeftAlone(context));
  if (mayUncordon && (await uncordon(context, end))) return end;
  // A successful run that leaves a mark would quarantine its machine. A cancelled run only has the mark reported.
  return { kind: "finish", status: "cancelled", reason: end.reason };
}

/** Work that ended with an uncordon is complete, such as the wake before an upgrade, so it is no reason to keep a later cordon. */
const sinceLastUncordon = (entries: readonly Entry[]): readonly Entry[] => entries.slice(entries.findLastIndex(isUncordon) + 1);

function isCalledOff(entries: readonly Entry[], end: Finish): boolean {
  if (end.isCalledOff) return true;
  // An operator who abandons a parked run is told that the machine stays as it is, so the cordon stays too.
  const isAbandoned = entries.some((entry) => entry.is === "word" && entry.word === "abandon");
  // A journal from a backup may lack the run's later changes.
  const isRestored = entries.some((entry) => entry.is === "interrupted" && entry.cause === "restored");
  return end.status === "cancelled" && !isAbandoned && !isRestored;
}

/** Removes the cordon, and returns whether that succeeded. Gives up after a few minutes, because the run holds its machine meanwhile. */
async function uncordon(context: RunContext, end: Finish): Promise<boolean> {
  const { control, journal, name, runtime } = context;
  const cluster = runtime.ports.cluster as Uncordoning | undefined;
  if (!cluster) return false;
  if (!recordedEnd(journal.entries)) await journal.append({ is: "done", step, effect: "end", result: { ...end } });
  const remove = (signal: AbortSignal) => cluster.uncordon(name.key, { run: name.run, inherited: [] }, signal);
  for (let attempt = 1; ; attempt += 1) {
    const isOurs = await persist(context, "cannot confirm that it owns the run", () => journal.stillOurs());
    if (!isOurs) throw new RunLostError(name.run);
    const failure = await withinTime(context, attemptMs, remove).then(() => undefined, explain);
    if (failure === undefined) break;
    if (control.stopping) throw new RunLostError(name.run);
    await journal.append({ is: "failed", step, attempt, error: failure });
    if (attempt === attempts || control.isUrgent) return false;
    await runtime.clock.sleep(pauseMs, control.signal).catch(() => undefined);
  }
  await journal.append({ is: "cleared", kind: "cordon" });
  return true;
}
