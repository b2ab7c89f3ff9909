// Prevents a second restart for the same reason, and a restart for a reason that has gone, in both built-in functions and a site's own.

import { readJournal, runIdOf, runOfSource } from "../../runs/journal.ts";
import { bootEndedAt, hasActed, lastStart } from "../../runs/journal-queries.ts";
import { isAdded, restartedBy, restartedOtherwise } from "../../runs/restarts.ts";
import { createRuns, maxClockSkewMs } from "../../runs/runs.ts";
import { milliseconds } from "../../util/duration.ts";
import type { RunContext } from "../context.ts";
import { type End, RunEnd } from "../control.ts";
import { alertResolved, isLeftAlone, needless } from "./called-off.ts";
import { unlessEnded, withinTime } from "./limited-work.ts";
import { backstop } from "./limits.ts";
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
import { retryStore } from "./waits.ts";

/** No machine boots faster than this, so the machine need not be checked for a restart if the reason is more recent. */
const shortestBootMs = 10_000;

/** Ends a run whose restart is no longer needed. See `needlessEnd`. */
export async function endIfNeedless(context: RunContext): Promise<void> {
  const end = await needlessEnd(context);
  if (end) throw new RunEnd(end);
}

/**
 * Returns the end of an automatic restart that is no longer needed: its alert was resolved, or something else has restarted the machine
 * since the reason arose. For a built-in run that a site's function has requested, that function's reason is checked too. Only the restarts
 * of a site's functions are called off after the cordon.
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

/** Returns a text that says who has restarted the run's machine since the reason for `origin` arose, or `undefined` if nobody has. */
async function restartSince(context: RunContext, origin: Started, isCordoned: boolean): Promise<string | undefined> {
  const { name, runtime, spec } = context;
  const { key: machine } = name;
  const { anew, switched } = await retryStore(context, () => runtime.ledger.of(machine));
  const isAfterEvent = anew !== undefined && anew.position >= origin.position;
  // The event of a child run is later than the change that it applies.
  const hasChanged = changedAt(context) !== undefined && (isAdded(spec) || origin.position !== context.position);
  if (isAfterEvent && !hasChanged) return restartedBy(anew.run, machine);
  const bootGuard = runtime.guards.find((guard) => guard.restartedWithin);
  // An alert's start and a function's change have a time, but no position among the events.
  const isDated = hasChanged ? isAfterEvent : origin.event.lssince !== undefined;
  if (!bootGuard && !isDated) return undefined;
  const agoMs = await retryStore(context, () => reasonAgeMs(context, origin));
  const startedAt = switched?.to === "on" && switched.function === anew?.function ? Date.parse(switched.at) : 0;
  if (anew && isDated && startedAt > runtime.clock.now() - agoMs) return restartedBy(anew.run, machine);
  const booting = isDated && !hasChanged ? await retryStore(context, () => runThatBootedWithin(context, agoMs)) : undefined;
  if (booting !== undefined) return restartedBy(booting, machine);
  if (!bootGuard || agoMs < shortestBootMs) return undefined;
  const look = async (signal: AbortSignal) => bootGuard.restartedWithin?.(machine, agoMs, signal);
  const seen = await unlessEnded(context, (leftBehind) =>
    withinTime(context, milliseconds(backstop), look, leftBehind).catch(() => undefined),
  );
  // A built-in function sees this restart too, and waits until the machine is back. A cordon must also stay until the machine is back.
  const needsReturn = isCordoned || (!isAdded(spec) && origin.position === context.position);
  if (!seen || (needsReturn && !seen.isBack)) return undefined;
  return anew?.ended !== undefined && anew.ended >= origin.position ? restartedBy(anew.run, machine) : restartedOtherwise(machine);
}

/**
 * Returns a run whose boot of the machine has ended in the last `ms`. A boot raises alerts of its own until the machine is back in service,
 * which is later than both the power-on and the start of the uptime.
 */
async function runThatBootedWithin({ name, runtime: { clock, store } }: RunContext, ms: number): Promise<string | undefined> {
  const since = clock.now() - ms;
  for (const { run, subject } of await createRuns(store).since(since, name.key)) {
    const endedAt = bootEndedAt((await readJournal(store, subject)).entries);
    if (endedAt !== undefined && endedAt > since) return run;
  }
  return undefined;
}

/**
 * Whether the run `origin`, or a run that descends from it, has restarted the machine. If so, the function wants a further restart on
 * purpose.
 */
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
