import { allMachines } from "#adapters/inventory/port.ts";
import { type OperatorApi, type ReadinessGroup, readinessStates, type SiteStatus } from "#adapters/operator/port.ts";
import {
  type AttentionEntry,
  type BucketCopy,
  bucketCopy,
  type Clock,
  controllerHealth,
  createRuns,
  explain,
  humanDuration,
  hypervisorRecord,
  isBroken,
  listed,
  mapInSlices,
  type RunSummary,
  runText,
  withinOr,
} from "#events";
import { waitsForPerson } from "../../shared/fleet/fleet.ts";
import { isHealthy, type MachineFacts, shouldServe, statusOf } from "../../shared/fleet/status.ts";
import { outForRepairOf, takesItsPods } from "../../shared/rules/out-for-repair.ts";
import { isFault, readinessFor } from "./classify.ts";
import { type Surveyed, type SurveySources, servesUnprotected, surveyReadiness } from "./survey.ts";

const storeTimeoutMs = 3000;
/** Longer than the survey waits for Kubernetes and etcd. */
const surveyTimeoutMs = 12_000;

/** Reads the status of the site. It writes nothing, and answers even if the store fails or hangs. */
export async function readSiteStatus(sources: SurveySources & Pick<OperatorApi, "frozen" | "version">): Promise<SiteStatus> {
  const { ports, runtime, version } = sources;
  const { clock, localProblems, picture, site } = runtime;
  const [health, attention] = await Promise.all([
    attempt(clock, storeTimeoutMs, runtime.store.health()),
    attempt(clock, storeTimeoutMs, runtime.attention.all()),
  ]);
  const store = {
    ok: health.value?.ok === true && !attention.error,
    detail: health.error ?? attention.error ?? health.value?.detail ?? "",
  };
  const readFleet = async () =>
    Promise.all([surveyReadiness(sources), createRuns(await picture.read()).open(), sources.frozen(), bucketCopy(picture, "seen")]);
  // Without the store, the fleet picture would go on showing old readings.
  const fleet = store.ok ? await attempt(clock, surveyTimeoutMs, readFleet()) : {};
  const [surveyed, runs, freeze, seen] = fleet.value ?? [];
  const unread = store.ok
    ? readinessFor({ state: "unknown", key: "unchecked", reason: `Lightsout cannot read the state of its machines: ${fleet.error}` })
    : readinessFor({ state: "blocked", key: "store", reason: `Lightsout cannot use its store: ${store.detail}` });

  const names = allMachines(ports.inventory).map(({ name }) => name);
  const groups = surveyed ? groupsOf(surveyed) : [{ ...unread, machines: names }];
  const problems = attention.value ?? localProblems.addTo([]);
  const controllers = controllerHealth(runtime);
  const broken = controllers.find(isBroken);
  const services = await mapInSlices(clock, surveyed ?? [], ({ facts }) => serviceOf(facts, seen));
  const open = problems.filter(({ severity }) => severity !== "news");
  const problem = open.find((entry) => !isDrift(entry));
  const drift = open.find(isDrift);
  const unhealthy = surveyed && unhealthyText(surveyed, services);
  const outForRepair = surveyed && repairRows(surveyed, services);
  const canWait = new Set(problems.flatMap(({ run, severity }) => (severity === "news" ? (run ?? []) : [])));
  const finding = [
    !surveyed && unread.reason,
    problem && problemText(problem, unhealthy, runs ?? []),
    broken && `Lightsout cannot ${broken.task}`,
    runs?.some((one) => waitsForPerson(one) && !canWait.has(one.run)) && "A run is waiting for your decision",
    freeze && `${unhealthy ? `${unhealthy}. ` : ""}Everything is frozen: ${freeze.reason}`,
    unhealthy,
    surveyed && quietFailureText(surveyed, problems),
    surveyed && blockedText(surveyed),
  ].find((text) => typeof text === "string");
  const headline = [finding, unprotectedText(surveyed ?? [], problem), finding === undefined && drift?.what];

  const machines = { total: names.length, serving: 0, notServing: 0, off: 0, unknown: surveyed ? 0 : names.length };
  for (const service of services) machines[service] += 1;
  const readiness = { recover: 0, ask: 0, observe: 0, blocked: 0, unknown: 0 };
  for (const group of groups) readiness[group.state] += group.machines.length;
  return {
    site,
    now: new Date(clock.now()).toISOString(),
    ok: finding === undefined && !drift,
    summary: sentences(headline) || "Nothing needs attention",
    machines: outForRepair?.length ? { ...machines, outForRepair: outForRepair.length } : machines,
    ...(outForRepair && { outForRepair }),
    readiness,
    unprotected: groups.filter(({ state }) => state !== "recover"),
    problems,
    ...(runs && { runs, questions: runs.filter(waitsForPerson).length }),
    lightsout: {
      version,
      store,
      controllers: controllers.map(({ failure, name, state }) => ({ name, state, ...(failure && { why: failure.why }) })),
    },
  };
}

/** Joins sentences, of which some already have their full stop. */
const sentences = (texts: readonly (string | false | undefined)[]): string =>
  texts
    .filter((text) => typeof text === "string")
    .map((text, index, all) => (index === all.length - 1 || /[.?]$/.test(text) ? text : `${text}.`))
    .join(" ");

/**
 * The problem in the headline. An approval request can fill a paragraph, so only its run is named. The attention list includes a machine
 * that is down only after some minutes, and until then a less severe problem must not hide that machine.
 */
function problemText(
  { down, kind, run, severity, what }: AttentionEntry,
  unhealthy: string | undefined,
  runs: readonly RunSummary[],
): string {
  const asking = kind === "question" ? runs.find((one) => one.run === run) : undefined;
  if (asking) return sentences([unhealthy, `${runText(asking)} is waiting for approval (run ${asking.run.slice(0, 12)})`]);
  return sentences([!down && severity !== "urgent" && unhealthy, what]);
}

const isDrift = ({ kind }: AttentionEntry): boolean => kind === "drift" || kind === "firmware-drift";

/** Says how many serving machines are not protected, unless the problem in the headline is about just that. */
function unprotectedText(surveyed: readonly Surveyed[], problem: AttentionEntry | undefined): string | undefined {
  const unprotected = surveyed.filter(servesUnprotected);
  const [first] = unprotected;
  if (!first || (problem?.kind === "unprotected" && problem.machines.length >= unprotected.length)) return undefined;
  const subject = unprotected.length === 1 ? `${first.facts.machine.name} is` : `${unprotected.length} serving machines are`;
  return `${subject} not protected by automatic recovery`;
}

/** A value, or why it could not be read. */
interface Attempted<Value> {
  readonly value?: Value;
  readonly error?: string;
}

async function attempt<Value>(clock: Clock, timeoutMs: number, reading: Promise<Value>): Promise<Attempted<Value>> {
  const settled = reading.then(
    (value): Attempted<Value> => ({ value }),
    (error: unknown) => ({ error: explain(error) }),
  );
  return (await withinOr(clock, timeoutMs, settled, undefined)) ?? { error: `no answer in ${humanDuration(timeoutMs)}` };
}

type Service = Exclude<keyof SiteStatus["machines"], "total" | "outForRepair">;

function serviceOf(facts: MachineFacts, seen: BucketCopy<"seen"> | undefined): Service {
  if (!shouldServe(facts)) return "off";
  const host = facts.machine.hypervisor && seen && hypervisorRecord.in(seen, facts.machine.name);
  if (host) return host.silentSince === undefined ? "serving" : "notServing";
  if (facts.cluster !== "answers") return "unknown";
  return isHealthy(statusOf(facts)) && takesItsPods(facts.node) ? "serving" : "notServing";
}

function repairRows(surveyed: readonly Surveyed[], services: readonly Service[]): NonNullable<SiteStatus["outForRepair"]> {
  const rows = surveyed.flatMap(({ facts }, index) => {
    const out = outForRepairOf(facts);
    return out ? { machine: facts.machine.name, ...out, serving: services[index] === "serving" } : [];
  });
  return rows.sort((a, b) => Number(a.serving) - Number(b.serving) || (a.since ?? "").localeCompare(b.since ?? ""));
}

const hasFailedUnannounced = ({ incident }: MachineFacts): boolean => incident !== undefined && !incident.announced;

/** For a worker that is out for repair and has not failed unannounced, only the attention list says whether something is wrong. */
const isUnderRepair = (facts: MachineFacts): boolean =>
  facts.machine.role === "worker" && !hasFailedUnannounced(facts) && outForRepairOf(facts) !== undefined;

function groupsOf(surveyed: readonly Surveyed[]): ReadinessGroup[] {
  const groups = Map.groupBy(surveyed, ({ readiness }) => `${readiness.state} ${readiness.code} ${readiness.class}`);
  return [...groups.values()]
    .flatMap((group) => (group[0] ? { ...group[0].readiness, machines: group.map(({ facts }) => facts.machine.name) } : []))
    .toSorted((one, other) => readinessStates.indexOf(other.state) - readinessStates.indexOf(one.state));
}

/** Names the machines that do not serve, even before the attention list does. Machines with planned work or a hold are left out. */
function unhealthyText(surveyed: readonly Surveyed[], services: readonly Service[]): string | undefined {
  const isPlanned = ({ hold, incident, run }: MachineFacts): boolean => hold !== undefined || (run !== undefined && !incident);
  const down = surveyed
    .filter(({ facts }, index) => facts.node && services[index] === "notServing" && !isHealthy(statusOf(facts)))
    .filter(({ facts }) => !isPlanned(facts) && !isUnderRepair(facts));
  return down.length > 0 ? `Not healthy: ${listed(down.map(({ facts }) => facts.machine.name))}` : undefined;
}

/** A held machine that crashes alerts nobody, but the site is not all clear. */
function quietFailureText(surveyed: readonly Surveyed[], problems: readonly AttentionEntry[]): string | undefined {
  const failed = new Set(surveyed.flatMap(({ facts }) => (hasFailedUnannounced(facts) ? facts.machine.name : [])));
  return problems.find(({ down, machines, outForRepair }) => down && outForRepair && machines.some((name) => failed.has(name)))?.what;
}

function blockedText(surveyed: readonly Surveyed[]): string | undefined {
  const [fault] = groupsOf(surveyed.filter(({ facts, readiness }) => isFault(readiness) && !isUnderRepair(facts)));
  const states: Readonly<Record<string, string>> = { unknown: "cannot be verified", ask: "needs approval" };
  return fault && `Automatic recovery of ${listed(fault.machines)} ${states[fault.state] ?? "is blocked"}`;
}
