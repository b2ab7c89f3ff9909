import {
  builtinTypeOf,
  type Entry,
  humanDuration,
  type Incident,
  isObject,
  isRecovery,
  lastAct,
  type RunSummary,
  switchesOff,
  switchesOn,
} from "#events";
import { sawReady } from "../shared/rules/journals.ts";
import type { OutageRecord } from "../shared/rules/outage.ts";
import { downSince } from "./silence.ts";

const iso = (at: number): string => new Date(at).toISOString();

/** The timeline of a successful recovery of this incident. `undefined` for any other run, and if the run did not power the machine on. */
export function recoverySummary(journal: readonly Entry[], incident: Incident | undefined): string | undefined {
  const started = journal[0];
  const end = journal.at(-1);
  if (!incident || started?.is !== "started" || end?.is !== "finished" || end.status !== "ok") return undefined;
  if (!isObject(started.event.data) || Reflect.get(started.event.data, "incident") !== incident.id) return undefined;
  const off = lastAct(journal, switchesOff);
  const on = lastAct(journal, switchesOn);
  const ready = journal.findLast(sawReady);
  if (!on || !ready) return undefined;
  const since = downSince(incident);
  return [
    `${started.key} stopped responding at ${iso(since)}.`,
    `${off ? "Power-cycled" : "Powered on"} at ${iso((off ?? on).at)}, Ready at ${iso(ready.at)}.`,
    `Down for ${humanDuration(Math.max(0, ready.at - since))}.`,
  ].join(" ");
}

/** Describes a restart that Lightsout has not caused, unless `lastRun` is newer, or is the recovery of that outage. */
export function restartSummary(outage: OutageRecord | undefined, lastRun: RunSummary | undefined): string | undefined {
  if (outage?.cause !== "restarted" || outage.end === undefined) return undefined;
  const { end, machine, start } = outage;
  if (lastRun && Date.parse(lastRun.startedAt) >= (isRecovery(builtinTypeOf(lastRun.event)) ? start : end)) return undefined;
  return `${machine} had an unexpected restart at ${iso(start)}, and was down for ${humanDuration(end - start)}`;
}
