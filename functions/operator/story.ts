import type { RunCause, RunStory } from "#adapters/operator/port.ts";
import {
  builtinTypeOf,
  type CloudEvent,
  type Entry,
  endingText,
  isObject,
  nodeLost,
  outcomeOfRun,
  personText,
  type RunStatus,
  type RunSummary,
  type Runs,
  type RuntimeContext,
  runOfSource,
} from "#events";
import { subjects } from "../upgrade/rules/rollout-plan.ts";

type Phrases = readonly [doing: string, done: string, notDone: string];

const passive = (done: string): Phrases => [`is being ${done}`, `was ${done}`, `was not ${done}`];
const repair: Phrases = ["is being repaired", "was unhealthy, and is back in service", "was not repaired"];
const gpuRepair: Phrases = ["is having its GPUs repaired", "had its GPU faults handled", "was not repaired"];

/** What a function does to its subject. Others, such as a site's own, are told by their id. */
const phrases: Readonly<Record<string, Phrases>> = {
  "node-lost": ["is being recovered", "was recovered", "was not recovered"],
  // An order also ends well for a machine that was never lost.
  recover: ["is being recovered", "is in service", "was not recovered"],
  "late-return": ["is back, and is being verified", "returned late, and is back in service", "was not returned to service"],
  "recover-each": ["are being recovered, one at a time", "were recovered, one at a time", "were not recovered"],
  repair,
  "repair-now": repair,
  "gpu-repair": gpuRepair,
  "gpu-repair-now": gpuRepair,
  "gpu-release": passive("opened to GPU pods"),
  "reboot-request": passive("rebooted for NVSentinel"),
  "machine-reboot": passive("rebooted"),
  "power-cycle": passive("power-cycled"),
  "power-on": passive("powered on"),
  "power-off": passive("powered off"),
  wake: ["is waking", "was woken", "was not woken"],
  sleep: ["is going to sleep", "went to sleep", "did not go to sleep"],
  drill: ["is being drilled", "passed its drill", "did not pass its drill"],
  "drill-each": ["are being drilled, one at a time", "were drilled, one at a time", "were not drilled"],
  check: ["is being checked", "passed its checks", "did not pass its checks"],
  upgrade: passive("upgraded"),
  rollout: passive("upgraded"),
  "config-rollout": passive("configured"),
  "config-apply": passive("configured"),
  "firmware-rollout": passive("updated"),
  "firmware-update": passive("given the declared firmware"),
  "kubernetes-upgrade": passive("upgraded"),
  rebuild: passive("rebuilt"),
  remove: passive("removed from the cluster"),
  install: passive("installed"),
  "scale-up": passive("planned"),
  "battery-off": passive("shut down to save battery"),
  "battery-back": passive("started after a power failure"),
  "drift-check": passive("checked for drift"),
  "drift-repair": ["is having its drift corrected", "had its drift corrected", "was not changed"],
};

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
  // Their key is "fleet", whichever machines the request names.
  if (name === "drill-each" || name === "recover-each") return "The selected machines";
  if (Object.hasOwn(subjects, name) && key !== "cluster") return `The pool ${key}`;
  return Object.hasOwn(sites, key) ? sites[key] : key;
}

/** What a run does or how it ended, without the details. A run that was cut short may have acted, so nothing is claimed about its machine. */
export function headlineOf(summary: RunSummary): string {
  const { function: name, guard, key, status } = summary;
  const subject = subjectOf(name, key);
  const phrase = Object.hasOwn(phrases, name) ? phrases[name] : undefined;
  const say = (index: 0 | 1 | 2, otherwise: string) => (phrase ? `${subject} ${phrase[index]}` : `${name} for ${key} ${otherwise}`);
  const outcome = outcomeOfRun(summary);
  if (status === "asking" || status === "parked")
    return `${name} for ${key} ${status === "asking" ? "is waiting for approval" : "is paused and needs attention"}`;
  if (!outcome) return guard !== undefined || status === "queued" ? `${name} for ${key} is waiting` : say(0, "is running");
  if (outcome.status !== "ok") return `${name} for ${key} ${endings[outcome.status]}`;
  return outcome.code === "needless" ? say(2, "had nothing to do") : say(1, "has finished");
}

/** `headlineOf` with the run's result, or with what holds it up. Reads nothing. */
export function sentenceOf(summary: RunSummary): string {
  const { guard, reason, status } = summary;
  const isHeldUp = guard !== undefined || status === "asking" || status === "parked";
  const detail = status === "finished" ? endingText(outcomeOfRun(summary) ?? {}) : isHeldUp && reason;
  // The results of a scale-up name their machines themselves, and its key says nothing.
  if (detail && summary.function === "scale-up" && outcomeOfRun(summary)?.status === "ok") return detail;
  return detail ? `${headlineOf(summary)}: ${detail}` : headlineOf(summary);
}

/** The parts of Lightsout that start runs, by the last part of their events' source. */
const parts: Readonly<Record<string, string>> = {
  scaler: "the scaler",
  autoscaler: "cluster-autoscaler",
  schedule: "a schedule",
  ups: "its UPS",
  gpus: "a GPU fault",
  repair: "its diagnosis",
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

/** Runs can start each other without end. */
const maxParents = 4;
/** A cause never changes, so a list that is shown again reads no journal. */
const maxKept = 5000;

function keep<Value>(kept: Map<string, Value>, run: string, value: Value): Value {
  if (kept.size >= maxKept) kept.clear();
  kept.set(run, value);
  return value;
}

/** Returns a function that tells a run's story. It reads the first entry of the run's journal, and those of its parents. */
export function createStories(
  { site, store }: Pick<RuntimeContext, "site" | "store">,
  runs: Pick<Runs, "get">,
): (summary: RunSummary) => Promise<RunStory> {
  const causes = new Map<string, RunCause>();
  const parents = new Map<string, RunSummary | undefined>();

  async function causeOf(summary: RunSummary, depth: number): Promise<RunCause> {
    const known = causes.get(summary.run);
    if (known) return known;
    const [first] = await store.log.read("journal", summary.subject, { limit: 1 });
    const entry = first?.data as Entry | undefined;
    const own = entry?.is === "started" ? ownCause(entry.event, site) : bareCause(summary.event, site);
    const cause = await withParent(own, summary, depth, entry?.is === "started" && entry.event.lsauto === true);
    // A run is listed a moment before its journal begins.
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

  return async (summary) => ({ cause: await causeOf(summary, 0), says: sentenceOf(summary) });
}
