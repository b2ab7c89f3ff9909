// Finds the reason for a run's restart: the event that caused it, and the time at which that reason arose.

import { functionsIn } from "../../bus/chain.ts";
import type { StoredCloudEvent } from "../../catalogue/define-event.ts";
import { reviveRequested } from "../../catalogue/power.ts";
import { alertEnded } from "../../catalogue/run.ts";
import { builtinEvents, isBuiltinThat, isEventOf } from "../../catalogue/shadowing.ts";
import type { FunctionSpec } from "../../runs/function.ts";
import { type Entry, journalSubject, runOfSource } from "../../runs/journal.ts";
import { lastAct, openObligations } from "../../runs/journal-queries.ts";
import type { ActVerb } from "../../runs/permit.ts";
import { isAdded, maxAlertAgeMs, restartsMachine, siteEmitter } from "../../runs/restarts.ts";
import { isRecovery } from "../../state/incidents.ts";
import { deciderOf, isUnattended, senders } from "../../state/senders.ts";
import { elapsedSince } from "../../util/uptime.ts";
import type { RunContext, RuntimeContext } from "../context.ts";

export type Started = Extract<Entry, { is: "started" }>;

const changesSystem: readonly ActVerb[] = ["upgrade", "rollback", "apply-config", "configure", "os-reset", "flash", "set-bios"];

/**
 * Whether the run only restarts its machine, and no operator has requested it. The other built-in functions check for themselves whether
 * their work is done: an upgrade reads the version, a recovery probes the machine, and a revival asks the BMC.
 */
export function isAutomaticRestart(spec: FunctionSpec, event: StoredCloudEvent, specs: readonly FunctionSpec[]): boolean {
  if (!restartsMachine(spec)) return false;
  // A site's function that recovers a machine has the same limits as Lightsout's own recoveries. Unlike them, it may not check whether the
  // machine has restarted, so the runtime checks for it.
  if (!senders[deciderOf({ event, function: spec }, specs)].isSkippedAfterRestart && !isUnattended({ event })) return false;
  if (isAdded(spec)) return true;
  return !isBuiltinThat(isRecovery, spec.on) && spec.on !== reviveRequested && !spec.acts.some((verb) => changesSystem.includes(verb));
}

/** The site's function that wants the run's restart: the run's own function, or the one that has requested the run. */
const requesterOf = (spec: FunctionSpec, event: StoredCloudEvent, specs: readonly FunctionSpec[]): FunctionSpec | undefined =>
  isAdded(spec) ? spec : siteEmitter({ event }, specs);

/** A run, open or finished, as far as it is needed to find its origin. */
export interface TracedRun {
  readonly runtime: Pick<RuntimeContext, "site" | "specs" | "store">;
  readonly spec: FunctionSpec;
  readonly journal: { readonly entries: readonly Entry[] };
}

/**
 * Returns the `started` entry of the run of the site's function that wants this run's restart, or `undefined` if there is no such run. An
 * invoked function works for its caller, so the origin is the first caller.
 */
export async function originOf({ journal, runtime, spec }: TracedRun): Promise<Started | undefined> {
  const [own] = journal.entries;
  const { specs } = runtime;
  if (own?.is !== "started" || !requesterOf(spec, own.event, specs) || !isAutomaticRestart(spec, own.event, specs)) return undefined;
  let origin = isAdded(spec) ? own : await parentOf(runtime, own);
  while (origin && isInvoked(origin)) {
    const caller = await parentOf(runtime, origin);
    if (!caller) break;
    origin = caller;
  }
  return origin;
}

/** Whether the run of a site's function was invoked. On a built-in event it is only a hook, for which nobody waits. */
const isInvoked = ({ event }: Started): boolean => event.lsinvoked !== undefined && !builtinEvents.some((one) => isEventOf(one, event));

/** Returns the `started` entry of the run that emitted this run's event. */
export async function parentOf({ site, store }: TracedRun["runtime"], { event }: Started): Promise<Started | undefined> {
  const run = runOfSource(site, event.source);
  const id = functionsIn(event).at(-1);
  const [record] = run === undefined || id === undefined ? [] : await store.log.read("journal", journalSubject(id, run), { limit: 1 });
  const entry = record?.data as unknown as Entry | undefined;
  return entry?.is === "started" ? entry : undefined;
}

export const isChange = (entry: Entry): boolean => entry.is === "done" && entry.effect === "change";

/** When the site's function last made a change of its own, which the restart may have to apply. */
export function changedAt({ event, journal }: Pick<RunContext, "event" | "journal">): number | undefined {
  return journal.entries.findLast(isChange)?.at ?? (event.lschanged === undefined ? undefined : Date.parse(event.lschanged));
}

/** The marks that the run has set itself. */
export const ownMarks = (entries: readonly Entry[]) => openObligations(entries).filter(({ run }) => run === undefined);

/** Whether the run has at most cordoned and drained its machine, so that an uncordon undoes everything. */
export function isUndoable(entries: readonly Entry[]): boolean {
  if (lastAct(entries, (verb) => verb !== "cordon") || ownMarks(entries).some(({ kind }) => kind !== "cordon")) return false;
  const cordon = entries.findIndex((entry) => entry.is === "obliged");
  return cordon === -1 || entries.findLastIndex(isChange) < cordon;
}

/**
 * How long ago the reason for the run `origin` arose. The reason dates from the start of its alert, from its event, or from a later change
 * that the function made.
 */
export async function reasonAgeMs(context: RunContext, origin: Started): Promise<number> {
  const { clock, store } = context.runtime;
  // The event may be older than its run, if no instance was running.
  const [record] = await store.log.read("events", ">", { after: origin.position - 1, limit: 1 });
  const eventMs = record?.seq === origin.position ? clock.now() - record.time : elapsedSince(origin, clock);
  const changed = changedAt(context);
  if (changed !== undefined) return Math.min(eventMs, clock.now() - changed);
  const { lssince } = origin.event;
  return lssince === undefined ? eventMs : Math.min(Math.max(eventMs, clock.now() - Date.parse(lssince)), eventMs + maxAlertAgeMs);
}

/** Whether the run's restart was caused by an alert that has since been resolved, and the restart can still be called off. */
export async function isResolved(context: RunContext): Promise<boolean> {
  const origin = await originOf(context);
  if (origin?.event.lssince === undefined || changedAt(context) !== undefined || !isUndoable(context.journal.entries)) return false;
  return (await context.runtime.bus.since(alertEnded, origin.event.id, 0)).length > 0;
}
