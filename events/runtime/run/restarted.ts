// No second restart for one reason, and none for a reason that has gone, whoever wrote the function.
import { readJournal, runIdOf, runOfSource } from "../../journal.ts";
import { hasActed, lastStart } from "../../journal-queries.ts";
import { isAdded, restartedBy, restartedOtherwise } from "../../restarts.ts";
import { createRuns, maxClockSkewMs } from "../../runs.ts";
import type { RunContext } from "../context.ts";
import { type End, RunEnd } from "../control.ts";
import { alertResolved, isLeftAlone, needless } from "./called-off.ts";
import {
  changedAt,
  isAutomaticRestart,
  isResolved,
  isUndoable,
  originOf,
  ownMarks,
  parentOf,
  reasonAgeMs,
  type Started,
} from "./reason.ts";
import { retryStore, unlessEnded, withinTime } from "./waits.ts";

/** No boot is this short, so a younger event needs no look at the machine. */
const shortestBootMs = 10_000;
const lookMs = 10_000;

/** Ends a run whose restart is no longer needed. See `needlessEnd`. */
export async function endIfNeedless(context: RunContext): Promise<void> {
  const end = await needlessEnd(context);
  if (end) throw new RunEnd(end);
}

/**
 * The end of a run that no person has ordered, if its alert was resolved or something else has restarted its machine since its reason. A
 * built-in run that a site's function has requested also answers for that function's reason. Only the restarts of a site's functions are
 * called off after the cordon.
 */
export async function needlessEnd(context: RunContext): Promise<End | undefined> {
  const { event, journal, runtime, spec } = context;
  const { entries } = journal;
  const [own] = entries;
  if (own?.is !== "started" || !isAutomaticRestart(spec, event, runtime.specs) || !isUndoable(entries)) return undefined;
  const requested = await retryStore(context, () => originOf(context));
  const isCordoned = hasActed(entries) || ownMarks(entries).length > 0;
  if (isCordoned && (!requested || (await isLeftAlone(context)))) return undefined;
  if (await retryStore(context, () => isResolved(context))) return alertResolved;
  for (const origin of new Set([requested ?? own, own])) {
    const reason = await restartSince(context, origin, isCordoned);
    if (reason !== undefined && !(await retryStore(context, () => hasCausedRestart(context, origin)))) return needless(reason);
  }
  return undefined;
}

/** Says who has restarted the run's machine since the reason of `origin`. */
async function restartSince(context: RunContext, origin: Started, isCordoned: boolean): Promise<string | undefined> {
  const { name, runtime, spec } = context;
  const { key: machine } = name;
  const { anew, switched } = await retryStore(context, () => runtime.ledger.of(machine));
  const isAfterEvent = anew !== undefined && anew.position >= origin.position;
  // The event of a child run is later than the change that it applies.
  const hasChanged = changedAt(context) !== undefined && (isAdded(spec) || origin.position !== context.position);
  if (isAfterEvent && !hasChanged) return restartedBy(anew.run, machine);
  const witness = runtime.guards.find((guard) => guard.restartedWithin);
  // An alert's start and a function's change have a time, but no position among the events.
  const isDated = hasChanged ? isAfterEvent : origin.event.lssince !== undefined;
  if (!witness && !isDated) return undefined;
  const agoMs = await retryStore(context, () => reasonAgeMs(context, origin));
  const startedAt = switched?.to === "on" && switched.function === anew?.function ? Date.parse(switched.at) : 0;
  if (anew && isDated && startedAt > runtime.clock.now() - agoMs) return restartedBy(anew.run, machine);
  if (!witness || agoMs < shortestBootMs) return undefined;
  const look = async (signal: AbortSignal) => witness.restartedWithin?.(machine, agoMs, signal);
  const seen = await unlessEnded(context, (leftBehind) => withinTime(context, lookMs, look, leftBehind).catch(() => undefined));
  // A built-in function sees this restart too, and waits until the machine is back. No cordon is removed before that.
  const needsReturn = isCordoned || (!isAdded(spec) && origin.position === context.position);
  if (!seen || (needsReturn && !seen.isBack)) return undefined;
  return anew?.ended !== undefined && anew.ended >= origin.position ? restartedBy(anew.run, machine) : restartedOtherwise(machine);
}

/** Whether the run `origin`, or a run that descends from it, has restarted the machine. Then a further restart is the function's intention. */
async function hasCausedRestart({ name, runtime }: RunContext, origin: Started): Promise<boolean> {
  const { site, store } = runtime;
  const originRun = runIdOf(site, origin.function, origin.event.source, origin.event.id);
  for (const { event, outcome, run, subject } of await createRuns(store).since(origin.at - maxClockSkewMs, name.key)) {
    const mayDescend = run === originRun || runOfSource(site, event.source) !== undefined;
    if (!mayDescend || outcome?.code === "needless") continue;
    const { entries } = await readJournal(store, subject);
    let ancestor = entries[0]?.is === "started" && lastStart(entries) ? entries[0] : undefined;
    while (ancestor && ancestor.position > origin.position) ancestor = await parentOf(runtime, ancestor);
    if (ancestor?.id === origin.id) return true;
  }
  return false;
}
