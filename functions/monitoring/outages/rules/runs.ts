// What the journals of a machine's runs say about one of its outages.
import type { OutageEnder } from "#adapters/operator/port.ts";
import {
  type ActVerb,
  builtinTypeOf,
  controlPlaneLost,
  drainStep,
  type Entry,
  isDecidedByPerson,
  isRecovery,
  isRepair,
  lastAct,
  lastDisruption,
  orderedBy,
  type RunSummary,
  switchesOff,
} from "#events";
import { type PodsLeft, type Released, releasedStep } from "../../../shared/rules/journals.ts";
import type { OutageRecord, Span } from "../../../shared/rules/outage.ts";
import { clip, lengthOf, mergeSpans } from "./spans.ts";

/** A run with its journal. Lists of them are sorted oldest first. */
export interface JournaledRun extends Pick<RunSummary, "event" | "function" | "run"> {
  readonly entries: readonly Entry[];
}

/** A run that failed this shortly before the end of an outage may still have ended it. */
const justBeforeMs = 15_000;
const maxWaits = 20;
const open = Number.POSITIVE_INFINITY;

const within = (entries: readonly Entry[], [from, to]: Span): Entry[] => entries.filter(({ at }) => at >= from && at <= to);
const requesterOf = ({ entries: [first] }: JournaledRun): string | undefined =>
  first?.is === "started" ? orderedBy(first.event) : undefined;

/** Whether the run has stopped, started or reinstalled the machine in this span. */
export const hasDisrupted = ({ entries }: JournaledRun, span: Span): boolean => lastDisruption(within(entries, span)) !== undefined;

/** The cause of an outage, if a run took the machine down in this span. Recoveries are ignored, because they only follow an outage. */
export function causeInRuns(runs: readonly JournaledRun[], span: Span): Pick<OutageRecord, "cause" | "causedBy" | "planned"> | undefined {
  const run = runs.findLast((one) => !isRecovery(builtinTypeOf(one.event)) && hasDisrupted(one, span));
  if (!run) return undefined;
  const planned = !isRepair(builtinTypeOf(run.event));
  return { planned, cause: planned ? "run" : "repair", causedBy: { run: run.run, function: run.function } };
}

/** The start of a recovery that restarted a control plane in this span, while the API was down and the Node could not be watched. */
export const recoveryWithoutApiAt = (runs: readonly JournaledRun[], span: Span): number | undefined =>
  runs.find((run) => builtinTypeOf(run.event) === controlPlaneLost.type && hasDisrupted(run, span))?.entries[0]?.at;

/** Whether the run failed before `until`. */
export const hasFailed = ({ entries }: JournaledRun, until: number): boolean =>
  entries.some((entry) => entry.is === "finished" && entry.status === "failed" && entry.at < until);

/** While one of these guards holds a run back, Lightsout assumes that someone is working on the machine. */
const excusing = ["hold", "maintenance"];

/** Whether the run has stopped waiting for the machine: it acts, asks, is blocked, or has failed. */
const isPastWaiting = (entry: Entry): boolean =>
  ["intent", "asked", "parked"].includes(entry.is) ||
  (entry.is === "waiting" && entry.guard !== undefined && !excusing.includes(entry.guard)) ||
  (entry.is === "finished" && entry.status === "failed");

/** When a recovery or a repair first treated the machine as failed in this span. */
export function treatedAsFailedAt(runs: readonly JournaledRun[], span: Span): number | undefined {
  const helping = runs.filter(({ event }) => isRecovery(builtinTypeOf(event)) || isRepair(builtinTypeOf(event)));
  const times = helping.flatMap(({ entries }) => within(entries, span).find(isPastWaiting)?.at ?? []);
  return times.length > 0 ? Math.min(...times) : undefined;
}

/** Whether a run has fenced the machine or powered it on, without having to power it off first. */
export function wasFoundOff(runs: readonly JournaledRun[], span: Span): boolean {
  const has = (isOfKind: (verb: ActVerb) => boolean): boolean => runs.some(({ entries }) => lastAct(within(entries, span), isOfKind));
  return has((verb) => verb === "taint-out-of-service" || verb === "power-on") && !has(switchesOff);
}

/** When a fence or a drain first emptied the machine. The run that caused the outage may have drained it before the start. */
export function podsFreedAt(runs: readonly JournaledRun[], { causedBy, start }: OutageRecord, until: number): number | undefined {
  const frees = (entry: Entry): boolean => {
    if (entry.is !== "done") return false;
    if (entry.step.endsWith(releasedStep)) return entry.result === ("gone" satisfies Released);
    return entry.step.endsWith(drainStep) && (entry.result as Partial<PodsLeft> | undefined)?.left?.length === 0;
  };
  const freed = runs.flatMap(({ entries, run }) => within(entries, [run === causedBy?.run ? 0 : start, until])).find(frees);
  return freed && Math.max(start, freed.at);
}

/** Who ended the outage: the last run that acted on the machine, or the operator who requested or approved that run. */
export function enderOf(runs: readonly JournaledRun[], { causedBy, start }: OutageRecord, end: number): OutageEnder {
  const hasActed = ({ entries }: JournaledRun): boolean =>
    lastAct(within(entries, [start, end]), (verb) => verb !== "cordon") !== undefined;
  const isRequested = (one: JournaledRun): boolean => requesterOf(one) !== undefined && one.entries.some(({ is }) => is === "inherited");
  const last = runs.findLast((one) => hasActed(one) || isRequested(one) || one.run === causedBy?.run);
  if (!last || last.entries.some((entry) => entry.is === "finished" && entry.status !== "ok" && entry.at < end - justBeforeMs))
    return { kind: "itself" };
  const decisions = last.entries.filter((entry) => entry.is === "decided" || entry.is === "word");
  const name = decisions.findLast(isDecidedByPerson)?.who ?? requesterOf(last);
  return { kind: name === undefined ? "lightsout" : "person", name, run: last.run };
}

const waitsForPerson = (entry: Entry): boolean =>
  entry.is === "asked" || entry.is === "parked" || (entry.is === "waiting" && (entry.guard === "hold" || entry.guard === "freeze"));

/** A handover to another instance does not end a wait. */
const endsWait = (wait: Entry, { is }: Entry): boolean =>
  wait.is === "waiting" ? is !== "fenced" && is !== "released" : ["decided", "word", "finished", "restarted"].includes(is);

function waitsOf({ entries }: JournaledRun, later: readonly JournaledRun[], start: number): Span[] {
  const waits = entries.flatMap((entry, index): Span[] =>
    waitsForPerson(entry) ? [[entry.at, entries.slice(index + 1).find((next) => endsWait(entry, next))?.at ?? open]] : [],
  );
  const last = entries.at(-1);
  if (last?.is !== "finished" || last.at < start || last.status === "ok" || last.status === "superseded") return waits;
  // A run that gives up leaves the machine to an operator, unless Lightsout retries automatically.
  const [next] = later;
  const isRetried = last.status === "failed" && next !== undefined && requesterOf(next) === undefined;
  return isRetried ? waits : [...waits, [last.at, next?.entries[0]?.at ?? open]];
}

/** When the outage waited for an operator. Waits that are already stored are kept, because an outage can outlast its runs' journals. */
export function waitsIn(runs: readonly JournaledRun[], outage: OutageRecord, until: number): Pick<OutageRecord, "waitingSince" | "waits"> {
  const { start, waitingSince = open, waits = [] } = outage;
  const found = runs.flatMap((run, index) => waitsOf(run, runs.slice(index + 1, index + 2), start));
  const beforeJournals: Span = [waitingSince, runs[0]?.entries[0]?.at ?? open];
  const all = mergeSpans([...waits, beforeJournals, ...found].map((span) => clip(span, [start, until])));
  const finished = all.filter(([, to]) => to !== open).sort((a, b) => lengthOf(b) - lengthOf(a));
  return { waits: mergeSpans(finished.slice(0, maxWaits)), waitingSince: all.find(([, to]) => to === open)?.[0] };
}
