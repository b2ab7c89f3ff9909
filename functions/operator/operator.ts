import { randomUUID } from "node:crypto";
import { allMachines } from "#adapters/inventory/port.ts";
import type { Arms } from "#adapters/netboot/port.ts";
import type { Health, OperatorApi, PlannedRun } from "#adapters/operator/port.ts";
import {
  type AttentionEntry,
  acceptedTypes,
  type Bucket,
  builtinTypeOf,
  definitionOf,
  type Entry,
  encodeToken,
  explain,
  type FunctionSpec,
  finishedRunNames,
  type Guard,
  isObject,
  LightsoutError,
  machineIdentified,
  nameToConfirm,
  onClock,
  planEvent,
  quorumLost,
  type RunSummary,
  type RuntimeContext,
  readJournal,
  type SiteSecrets,
  shareReadings,
  summaryFromJournal,
  type Titled,
  timeoutOn,
  unknownEvent,
  validEvent,
  type Worker,
  waitsFor,
  withinOr,
  withTitle,
} from "#events";
import { readReports } from "../gpus/probes/report.ts";
import type { ConsoleOf } from "../monitoring/crashes/console-sharing.ts";
import { clearOutages, readReport } from "../monitoring/outages/report.ts";
import { machinesToRecover } from "../recovery/rules/requested.ts";
import { createBaselines } from "../repair/controllers/baseline/baselines.ts";
import type { Ports } from "../shared/define/define.ts";
import type { StormLimits } from "../shared/rules/storms.ts";
import { createNotes, readAudit } from "./audit.ts";
import { explainPod, shadowOfSleep, viewCapacity } from "./capacity.ts";
import { createConsoles } from "./console.ts";
import { createDeadLetters } from "./dead-letters.ts";
import { createEventFeed } from "./feed.ts";
import { createFigures } from "./figures.ts";
import type { FleetSources } from "./fleet-view.ts";
import { viewFleet } from "./fleet-view.ts";
import { createFunctionList, type NextTick } from "./functions.ts";
import { listGpus } from "./gpus.ts";
import { readLosses } from "./losses.ts";
import { heldByStore, waysNow } from "./machine-state.ts";
import { type JudgedRow, listMachines, type MachineListOptions } from "./machines.ts";
import { withDrainedPods } from "./planned-drain.ts";
import { withSuspects } from "./planned-recovery.ts";
import { readSiteStatus } from "./readiness/status.ts";
import { createRollouts } from "./rollouts.ts";
import { scorecard } from "./shadow.ts";
import { createStories } from "./story.ts";
import type { Tally } from "./tally.ts";
import { createVerdictCache } from "./verdict-cache.ts";
import { explainMachine } from "./why.ts";

/** What `createOperatorApi` needs: a Lightsout instance with its store, the ports, and values from the configuration. */
export interface OperatorOptions extends Pick<OperatorApi, "configs" | "netboot" | "snapshots" | "tokens" | "attested" | "testMessages"> {
  readonly version: string;
  /** The name of the entry point that events record, such as `http@rack-a`. */
  readonly ingress: string;
  readonly worker: Worker;
  readonly ports: Ports;
  readonly stopFile: () => string | undefined;
  readonly clusterHealth: () => Health["cluster"];
  readonly arms: Arms | undefined;
  readonly limits: StormLimits;
  readonly guardsOver: (sources: FleetSources & { readonly stopFile: () => string | undefined }) => readonly Guard[];
  /** The fingerprint of a BMC's certificate, if that was trusted on first use. */
  readonly pinOf: MachineListOptions["pinOf"];
  readonly consoleOf?: ConsoleOf;
  readonly drills: boolean;
  readonly tally?: Tally;
  readonly nextTick?: NextTick;
  readonly transcripts?: OperatorApi["transcripts"];
  readonly reload?: OperatorApi["reload"];
}

/** Returns a function that creates the guards for one view of the fleet. It reads the STOP file once, not for each machine. */
export const guardsForViews =
  ({ guardsOver, stopFile }: Pick<OperatorOptions, "guardsOver" | "stopFile">) =>
  (look: FleetSources): readonly Guard[] => {
    const stop = stopFile();
    return guardsOver({ ...look, stopFile: () => stop });
  };

/** Creates the API for everything that operators can read and request. HTTP, the command line and the other interfaces are built on it. */
export function createOperatorApi(options: OperatorOptions): OperatorApi & Pick<SiteSecrets, "mask"> {
  const { configs, ingress, drills, limits, pinOf, ports, stopFile, version, worker } = options;
  const { runtime, runs } = worker;
  const { store } = runtime;
  const sources = { runtime, runs, ports };
  const guardsOver = guardsForViews(options);
  const rows = createVerdictCache<JudgedRow>();
  const recoveries = createVerdictCache();

  const frozen: OperatorApi["frozen"] = async () => {
    const file = stopFile();
    if (file !== undefined) return { reason: `the file ${file} exists`, by: "STOP file", since: "" };
    return runtime.settings.freeze();
  };
  const rollouts = createRollouts(sources);
  const note = createNotes(runtime, ingress);
  const specOf = (run: Pick<RunSummary, "function">): FunctionSpec | undefined => runtime.specs.find(({ id }) => id === run.function);
  const journalOf = async (summary: RunSummary): Promise<Titled<Entry>[]> => {
    const spec = specOf(summary);
    const { entries } = await readJournal(store, summary.subject);
    return entries.map((entry) => withTitle(spec, entry, entries));
  };
  const find = async (id: string): Promise<RunSummary | undefined> => {
    const known = (await runs.get(encodeToken(id))) ?? (await runs.find(id));
    if (known) return known;
    // A run that has just started may exist only in its journal.
    const [subject] = await store.log.subjects("journal", `*.${encodeToken(id)}`);
    return subject === undefined ? undefined : summaryFromJournal(runtime, subject);
  };

  return {
    site: runtime.site,
    version,
    events: runtime.bus.definitions,
    now: () => runtime.clock.now(),
    accept: (incoming) => worker.accept({ ingress, ...incoming }),
    runs: runs.newest,
    finishedRuns: (machine) => finishedRunNames(store, machine),
    async run(id) {
      const summary = await find(id);
      return summary && { summary, journal: await journalOf(summary) };
    },
    summaryOf: find,
    story: createStories(runtime, runs),
    rollout: rollouts.rollout,
    queued: rollouts.queued,
    async follow(id, onEntry) {
      const summary = await find(id);
      if (!summary) throw new LightsoutError("LO_UNKNOWN_RUN", `there is no run ${id}`, { hint: "lightsout runs" });
      const spec = specOf(summary);
      const entries: Entry[] = [];
      return store.log.follow("journal", summary.subject, 0, ({ data, seq }) => {
        const entry = data as unknown as Entry;
        entries.push(entry);
        onEntry(withTitle(spec, entry, entries), seq);
      });
    },
    async questions() {
      const asking = (await runs.open()).filter((summary) => summary.status === "asking");
      const found = await Promise.all(asking.map(async (summary) => openQuestion(summary, await journalOf(summary))));
      return found.filter((question) => question !== undefined);
    },
    attention: () => runtime.attention.all(),
    held: async (machine) => heldByStore(ports.inventory.machine(machine), runtime),
    inventory: () =>
      allMachines(ports.inventory).map(({ hypervisor, name, pool, rack }) => ({
        name,
        pool,
        ...(rack !== undefined && { rack }),
        ...(hypervisor && { hypervisor: true as const }),
      })),
    machines: (wanted = {}) => listMachines({ ...sources, drills, guardsOver, pinOf, cache: rows, queued: rollouts.queued }, wanted),
    status: shareReadings(() => readSiteStatus({ ...sources, guardsOver, cache: recoveries, frozen, version })),
    outage: () => readLosses({ ...sources, limits }),
    why: (machine) => explainMachine(machine, { ...sources, guardsOver, drills, frozen, arms: options.arms }),
    plan: (incoming) => planned(incoming),
    attested: options.attested,
    transcripts: options.transcripts,
    identify: identifyOver(runtime, ports, ingress),
    testMessages: options.testMessages,
    ...createDeadLetters(runtime),
    functions: createFunctionList(runtime, options.nextTick),
    ...(options.reload && { reload: options.reload }),
    frozen,
    shadow: async (days) => ({ ...(await scorecard(worker, days)), sleep: await shadowOfSleep(ports, days) }),
    report: (query) => readReport(sources, query),
    clearOutages: (machine) => clearOutages(sources, machine),
    capacity: (only) => viewCapacity(runtime, ports, only),
    baseline: (machine) =>
      createBaselines({ clock: runtime.clock, store: runtime.store, ports }).view(machine, timeoutOn(runtime.clock, 60_000)),
    gpus: (filter) => listGpus(runtime, ports, filter),
    whyPod: (pod) => explainPod(pod, ports, timeoutOn(runtime.clock, patienceMs)),
    vendorReports: (machine, now) => readReports(machine, now, ports, onClock(runtime.clock)),
    holds: () => runtime.settings.holds(runtime.clock.now()),
    tokens: options.tokens,
    mask: runtime.secrets.mask,
    feed: createEventFeed(runtime, runtime.secrets),
    audit: (filter) => readAudit(runtime, filter),
    note,
    ...createConsoles(runtime, { ...ports, consoleOf: options.consoleOf }, { frozen, note }),
    ...createFigures({ ...options, ...sources }),
    configs,
    netboot: options.netboot,
    snapshots: options.snapshots,
    health,
  };

  async function planned(incoming: Parameters<OperatorApi["plan"]>[0]): Promise<PlannedRun[]> {
    const definition = definitionOf(runtime.bus.known, incoming);
    if (!definition) throw unknownEvent(incoming.type, acceptedTypes(runtime.bus, "operator"));
    const { data, key } = await validEvent(definition, incoming.data);
    worker.check?.(definition, data);
    const withDetails = async (plan: PlannedRun): Promise<PlannedRun> => {
      const rollout = rollouts.planned(plan);
      if (rollout) return { ...plan, rollout };
      const recovered = machinesToRecover(builtinTypeOf(definition), data);
      if (recovered.length > 0) return withSuspects(plan, recovered, sources);
      return ports.inventory.has(key) && !specOf(plan)?.own ? withDrainedPods(plan, key, ports, runtime.clock) : plan;
    };
    const plans = await Promise.all((await planEvent(runtime, incoming)).map(withDetails));
    const switches = ({ function: id }: PlannedRun) =>
      runtime.specs.some((spec) => spec.id === id && spec.acts.some((verb) => verb.startsWith("power-")));
    if (!ports.inventory.has(key) || !plans.some(switches)) return plans;
    const ways = await waysNow(ports.inventory.machine(key), await viewFleet({ runtime, ports, runs }, [key]));
    return plans.map((plan) => (switches(plan) ? { ...plan, ways } : plan));
  }

  async function health(): Promise<Health> {
    const detail = await store.health().catch((error) => ({ ok: false, detail: explain(error) }));
    // Health probes call this every few seconds, so the counts come from the fleet picture.
    const seen = async <Value>(bucket: Bucket) => {
      const records = detail.ok ? await runtime.picture.records<Value>(bucket).catch(() => undefined) : undefined;
      return [...(records?.values() ?? [])].map(({ value }) => value);
    };
    const open = (await seen<Partial<RunSummary>>("runs")).filter(({ run }) => run !== undefined);
    const attention = runtime.localProblems.addTo(await seen<AttentionEntry>("attention"));
    const waiting = (what: AttentionEntry["severity"]) => attention.filter(({ severity }) => severity === what).length;
    const freeze = frozen().catch(() => undefined);
    return {
      ok: detail.ok,
      store: detail,
      cluster: options.clusterHealth(),
      runs: {
        working: open.filter(({ status }) => status !== "parked").length,
        parked: open.filter(({ status }) => status === "parked").length,
      },
      // A probe must not wait for the retries of a store that is known to be down.
      frozen: (await (detail.ok ? freeze : withinOr(runtime.clock, 500, freeze, undefined))) !== undefined,
      attention: { urgent: waiting("urgent"), normal: waiting("normal"), news: waiting("news") },
      upToDate: configs.refused() === undefined,
    };
  }
}

function openQuestion(summary: RunSummary, journal: readonly Entry[]) {
  const asked = waitsFor(journal);
  if (asked?.is !== "asked") return undefined;
  const { run, function: functionId, key } = summary;
  const { step, nonce, digest, ask, plan, from, except, until, title }: Titled<typeof asked> = asked;
  const question = { run, function: functionId, machine: key, step, nonce, digest, ask, plan, from, until: new Date(until).toISOString() };
  const machines = namedMachines(journal, plan);
  // An approval request from an older version does not say whether it wipes a disk, so assume that it does.
  return {
    ...question,
    ...(machines && { machines }),
    ...(title && { title }),
    ...(except !== undefined && { except }),
    ...(nameToConfirm(step, key) && { confirm: key }),
    ...(asked.wipes !== false && { wipes: true as const }),
  };
}

const patienceMs = 20_000;

/** Blinks a machine's locator light and records who asked. This is not an action: it needs no permit, and no guard checks it. */
const identifyOver =
  (
    { bus, clock, site }: Pick<RuntimeContext, "bus" | "clock" | "site">,
    { inventory, power }: Pick<Ports, "inventory" | "power">,
    ingress: string,
  ): OperatorApi["identify"] =>
  async (name, seconds, by) => {
    const machine = inventory.machine(name).name;
    await power.of(machine).identify(seconds, timeoutOn(clock, patienceMs));
    await bus.publish(
      machineIdentified,
      { machine, seconds, by },
      { id: randomUUID(), source: `lightsout/${site}/http`, actor: by, ingress },
    );
  };

/** The machines that a request names. A rollout for a pool or a site names none, so that one machine's name cannot approve it. */
function namedMachines([started]: readonly Entry[], plan: unknown): readonly string[] | undefined {
  if (started?.is !== "started") return undefined;
  const request = builtinTypeOf(started.event) === quorumLost.type ? plan : started.event.data;
  const machines: unknown = isObject(request) && Reflect.get(request, "machines");
  return Array.isArray(machines) && machines.every((name) => typeof name === "string") ? machines : undefined;
}
