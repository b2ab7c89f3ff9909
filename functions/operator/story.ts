import type { RunCause, RunStory } from "#adapters/operator/port.ts";
import {
  builtinTypeOf,
  type CloudEvent,
  type Entry,
  endingText,
  guardText,
  isObject,
  isRecovery,
  nodeLost,
  outcomeOfRun,
  personText,
  type RunStatus,
  type RunSummary,
  type Runs,
  type RuntimeContext,
  runOfSource,
  runText,
} from "#events";
import { type TraitsById, traitsById } from "../shared/rules/traits.ts";
import { subjects } from "../shared/rules/upgrade/rollout-plan.ts";

const sites: Readonly<Record<string, string>> = { cluster: "The cluster", fleet: "The fleet", capacity: "Capacity" };

const endings: Readonly<Record<Exclude<RunStatus, "ok">, string>> = {
  failed: "failed",
  refused: "was refused",
  observed: "was only observed",
  denied: "was not approved",
  cancelled: "was cancelled",
  superseded: "was superseded by another run",
};

function subjectOf(name: string, key: string): string | undefined {
  if (Object.hasOwn(subjects, name) && key !== "cluster") return `The pool ${key}`;
  return Object.hasOwn(sites, key) ? sites[key] : key;
}

/**
 * What a run does or how it ended, without the details. A run that ended early may already have acted, so the headline then says nothing
 * about the state of its machine.
 */
export function headlineOf(summary: RunSummary, traitsOf: TraitsById): string {
  const { function: name, guard, key, status } = summary;
  const { phrases, subject = subjectOf(name, key) } = traitsOf(name);
  const run = runText(summary);
  const say = (index: 0 | 1 | 2, otherwise: string) => (phrases ? `${subject} ${phrases[index]}` : `${run} ${otherwise}`);
  const outcome = outcomeOfRun(summary);
  if (status === "asking" || status === "parked")
    return `${run} ${status === "asking" ? "is waiting for approval" : "is paused and needs attention"}`;
  if (!outcome) return guard !== undefined || status === "queued" ? `${run} is waiting` : say(0, "is running");
  if (outcome.code === "needless" && outcome.status !== "failed") return say(2, "had nothing to do");
  if (outcome.status !== "ok") return `${run} ${endings[outcome.status]}`;
  // A recovery that has acted has a result. Earlier releases also ended `ok`, without a result, if the machine had come back by itself.
  const mayBeIdle = !outcome.result && isRecovery(builtinTypeOf(summary.event));
  return mayBeIdle ? `${run} has finished` : say(1, "has finished");
}

/** `headlineOf` with the run's result, or with what holds it up. Reads nothing. */
export function sentenceOf(summary: RunSummary, traitsOf: TraitsById): string {
  const { guard, reason, status } = summary;
  const isHeldUp = guard !== undefined || status === "asking" || status === "parked";
  const detail = status === "finished" ? endingText(outcomeOfRun(summary) ?? {}) : isHeldUp && reason;
  // The result of a scale-up already names its machines, and the run's key adds nothing, so the headline is left out.
  if (detail && summary.function === "scale-up" && outcomeOfRun(summary)?.status === "ok") return detail;
  const headline = headlineOf(summary, traitsOf);
  if (status === "waiting" && guard !== undefined) return `${headline} for ${guardText(guard, reason)}`;
  return detail ? `${headline}: ${detail}` : headline;
}

/** The parts of Lightsout that start runs, by the last part of their events' source. */
const parts: Readonly<Record<string, string>> = {
  scaler: "the scaler",
  autoscaler: "cluster-autoscaler",
  schedule: "a schedule",
  ups: "its UPS",
  gpus: "a GPU fault",
  repair: "its diagnosis",
  "control-plane": "an outage of the Kubernetes API",
  bmc: "its BMC",
  talos: "a change in Talos",
  serving: "its kubelet's request for a certificate",
};

type Trigger = Pick<CloudEvent<unknown>, "type" | "source" | "lsactor" | "lsauto" | "lsowner"> & { readonly data?: unknown };

function ownCause(event: Trigger, site: string): RunCause {
  const { data, lsactor, source, type } = event;
  const given: unknown = isObject(data) && Reflect.get(data, "reason");
  const reason = typeof given === "string" && given !== "" ? given : undefined;
  const cause = (is: RunCause["is"], by: string, what: string): RunCause =>
    reason === undefined ? { is, by, text: what } : { is, by, reason, text: `${what}: ${reason}` };
  const isLoss = builtinTypeOf(event) === nodeLost.type;
  if (lsactor !== undefined && event.lsauto) return cause("program", lsactor, `${type}, after a request by ${personText(lsactor)}`);
  if (lsactor !== undefined) return cause("person", lsactor, `${isLoss ? "reported lost" : "requested"} by ${personText(lsactor)}`);
  if (!source.startsWith(`lightsout/${site}/`)) {
    const by = source.replace(/^lightsout\//, "");
    return cause("program", by, isLoss ? `reported lost by ${by}` : `${type} from ${by}`);
  }
  if (isLoss) return cause("lightsout", "Lightsout", "stopped responding");
  const part = parts[source.slice(`lightsout/${site}/`.length)];
  return cause("lightsout", part ?? "Lightsout", `started by ${part ?? `the event ${type}`}`);
}

/** The cause of a run without a journal. Its summary does not say whether a person sent the event. */
const bareCause = (event: RunSummary["event"], site: string): RunCause =>
  event.source.startsWith(`lightsout/${site}/`)
    ? ownCause(event, site)
    : { is: "program", by: event.source, text: `started by the event ${event.type}` };

/** Limits how many parent runs are followed, because a chain of runs can be endless. */
const maxParents = 4;
/** The size of the caches. A run's cause never changes, so showing a list again reads no journal. */
const maxKept = 5000;

function keep<Value>(kept: Map<string, Value>, run: string, value: Value): Value {
  if (kept.size >= maxKept) kept.clear();
  kept.set(run, value);
  return value;
}

/** Returns a function that gives a run's cause and summary sentence. It reads the first journal entry of the run and of its parents. */
export function createStories(
  { site, specs, store }: Pick<RuntimeContext, "site" | "specs" | "store">,
  runs: Pick<Runs, "get">,
): (summary: RunSummary) => Promise<RunStory> {
  const traitsOf = traitsById(specs);
  const causes = new Map<string, RunCause>();
  const parents = new Map<string, RunSummary | undefined>();

  async function causeOf(summary: RunSummary, depth: number): Promise<RunCause> {
    const known = causes.get(summary.run);
    if (known) return known;
    const [first] = await store.log.read("journal", summary.subject, { limit: 1 });
    const entry = first?.data as Entry | undefined;
    const own = entry?.is === "started" ? ownCause(entry.event, site) : bareCause(summary.event, site);
    const cause = await withParent(own, summary, depth, entry?.is === "started" && entry.event.lsauto === true);
    // A run is listed a moment before its journal begins, so do not cache the cause of an open run that has no journal yet.
    return entry || summary.status === "finished" ? keep(causes, summary.run, cause) : cause;
  }

  async function withParent(own: RunCause, { event }: RunSummary, depth: number, isAuto: boolean): Promise<RunCause> {
    const id = runOfSource(site, event.source);
    if (id === undefined) return own;
    const parent = depth < maxParents ? (parents.get(id) ?? keep(parents, id, await runs.get(id))) : undefined;
    const before = parent && (await causeOf(parent, depth + 1));
    const part = `${isAuto ? "caused by" : "part of"} ${parent ? parent.function : "another run"}`;
    const why = own.reason === undefined || own.reason === parent?.function ? part : `${own.reason}; ${part}`;
    const origin = before ?? (own.is === "person" ? { by: own.by, text: `requested by ${personText(own.by)}` } : undefined);
    return { ...own, is: "run", by: origin?.by ?? own.by, parent: id, text: origin ? `${why}, ${origin.text}` : why };
  }

  return async (summary) => ({ cause: await causeOf(summary, 0), says: sentenceOf(summary, traitsOf) });
}
