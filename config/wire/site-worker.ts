import { hash } from "node:crypto";
import { hostname } from "node:os";
import { allMachines, type Inventory } from "#adapters/inventory/port.ts";
import { createNotify, type NoticeAudience } from "#adapters/notify/notices.ts";
import { withOutlets } from "#adapters/power/mains/powers.ts";
import {
  type BaseOptions,
  builtinEvents,
  type Clock,
  createRuns,
  createWorkerBase,
  createWorkerOn,
  type EventDefinition,
  type EventStore,
  type FunctionSpec,
  type Guard,
  type GuardSources,
  type KnownMachines,
  LightsoutError,
  nearest,
  type RuntimeLog,
  type SiteSecrets,
  type Worker,
  type WorkerOptions,
} from "#events";
import { oldPortsOf } from "#functions/deprecated.ts";
import { createGpus } from "#functions/gpus/controllers/gpus.ts";
import { createGuards } from "#functions/guards/mod.ts";
import { createPlanActs } from "#functions/operator/observed-plan.ts";
import { createEvictions } from "#functions/recovery/controllers/eviction/evictions.ts";
import { createManualFences } from "#functions/recovery/controllers/manual-fences.ts";
import { type WrittenTimes, withLearnedPatience } from "#functions/recovery/controllers/patience.ts";
import { withInheritedOff } from "#functions/recovery/probes/inherited-off.ts";
import { createBaselines } from "#functions/repair/controllers/baseline/baselines.ts";
import { createDiagnoses, explainOutage } from "#functions/repair/controllers/diagnosis/diagnoses.ts";
import { createCapacity } from "#functions/scaling/planner/capacity.ts";
import type { Ports } from "#functions/shared/define/define.ts";
import { createChildRuns } from "#functions/shared/fleet/child-runs.ts";
import { createDrills } from "#functions/shared/fleet/drills.ts";
import { createHistory } from "#functions/shared/fleet/history.ts";
import { createRestrictions } from "#functions/shared/fleet/restrictions.ts";
import { createShed } from "#functions/shared/fleet/shed.ts";
import { createGpuRepairs } from "#functions/shared/ports/gpu-repairs.ts";
import { createRepairs } from "#functions/shared/ports/repairs.ts";
import { withFlashRecords } from "#functions/shared/probes/flashes.ts";
import { createPrecedence } from "#functions/shared/rules/precedence.ts";
import { createMakeSafe } from "#functions/shared/steps/make-safe.ts";
import { siteSecrets } from "../schema/function-secrets.ts";
import { notifyLists, reachable } from "../schema/people.ts";
import type { Config } from "../schema/schema.ts";
import { endingAttestations, withAttestations } from "./attested.ts";
import { functionFor, isBuiltin, withBudgets } from "./functions.ts";
import { policyOf, stopFile } from "./policy.ts";
import { retentionOf } from "./stores.ts";

/** Ports to external systems. The others are created from the configuration and the store. */
type WorldPorts = Omit<
  Ports,
  | "inventory"
  | "shed"
  | "childRuns"
  | "drills"
  | "restrictions"
  | "history"
  | "diagnoses"
  | "baselines"
  | "evictions"
  | "manualFences"
  | "gpus"
  | "gpuRepairs"
  | "repairs"
  | "capacity"
  | "policy"
>;

/** The settings of a site that its worker needs. */
export interface SiteSettings extends Required<Pick<WorkerOptions, "approvals" | "keep">> {
  readonly site: string;
  readonly budget: Config["guards"]["budget"];
  readonly policy: Ports["policy"];
  readonly secrets: SiteSecrets;
  readonly audience: NoticeAudience;
  readonly writtenTimes: (machine: string) => WrittenTimes | undefined;
  readonly stopped: SiteWorker["stopped"];
}

/** Extracts the worker's settings from a configuration. */
export function siteSettings(config: Config): SiteSettings {
  const written = new Map(config.machines.map((machine) => [machine.name, machine.written]));
  return {
    site: config.site,
    budget: config.guards.budget,
    policy: policyOf(config),
    secrets: siteSecrets(config),
    audience: { ...notifyLists(config.people, config.notify), reachable: reachable(config.people) },
    approvals: config.approvals,
    keep: retentionOf(config.keep),
    writtenTimes: (machine) => written.get(machine),
    stopped: stopFile(config),
  };
}

export interface SiteWorker {
  readonly worker: Worker;
  readonly ports: Ports;
  /** Creates all guards with the configured limits. They read the state from `sources`. */
  readonly guardsOver: (sources: GuardSources & { readonly ports: Ports; readonly stopFile?: () => string | undefined }) => Guard[];
  /** The path of the STOP file while it exists. */
  readonly stopped: () => string | undefined;
}

/**
 * Creates a site's worker with all guards. The program passes ports to real devices; the simulator and the tests pass fake ones. The worker
 * is not started.
 */
export function createSiteWorker(
  { approvals, audience, budget, keep, policy, secrets, site, stopped, writtenTimes }: SiteSettings,
  options: {
    readonly store: EventStore;
    readonly clock: Clock;
    readonly log: RuntimeLog;
    readonly inventory: Inventory;
    readonly functions: readonly FunctionSpec[];
    readonly world: WorldPorts;
    /** Whether trust `auto` requires a passed drill. */
    readonly drills: boolean;
  } & Pick<BaseOptions & WorkerOptions, "prepare" | "leases">,
): SiteWorker {
  const { clock, drills, leases, log, prepare, store, world } = options;
  const functions = withBudgets(options.functions, { guards: { budget }, machines: options.inventory.machines() });
  const rules = { precedence: createPrecedence(functions), check: knownNames(options.inventory) };
  const base = createWorkerBase({ site, store, clock, functions, secrets, ...rules, ...(prepare && { prepare }) });
  const { accept, runtime } = base;
  const { picture, settings } = runtime;
  const now = () => clock.now();
  const inventory = withLearnedPatience(options.inventory, runtime, writtenTimes);

  const powers = withOutlets(withFlashRecords({ ...world, inventory }, store, now), { mains: world.mains, inventory, clock });
  const drillRecords = createDrills(settings, clock);
  const withHosts = withInheritedOff({ ...world, inventory, power: powers, drills: drillRecords }, runtime);
  const others = {
    ...world,
    inventory,
    power: withAttestations({ powers: withHosts, os: world.os, settings, clock, site, accept }),
    childRuns: createChildRuns({
      site,
      store,
      runs: createRuns(store),
      functionOf: functionFor(functions),
      now,
      runtime: () => worker.runtime,
    }),
    shed: createShed(store, now),
    drills: drillRecords,
    restrictions: createRestrictions({ store, inventory, now, clock }),
    history: createHistory(store, now, clock),
    gpus: createGpus({ store, clock, ports: { ...world, inventory }, picture: picture.read }),
    baselines: createBaselines({ store, clock, ports: { ...world, inventory } }),
    gpuRepairs: createGpuRepairs(store),
    repairs: createRepairs(store),
    policy,
  };
  const { storm } = policy;
  const ports: Ports = {
    ...others,
    diagnoses: createDiagnoses({ runtime, ports: others }),
    evictions: createEvictions({ runtime, ports: others, stopFile: stopped, storm }),
    manualFences: createManualFences({
      runtime,
      ports: others,
      stopFile: stopped,
      storm,
      endAttestation: endingAttestations(site, accept),
    }),
    capacity: createCapacity({ runtime, ports: others, stopFile: stopped, storm }, { needsDrills: drills }),
  };

  const guardsOver: SiteWorker["guardsOver"] = (sources) => createGuards({ stopFile: stopped, ...sources, storm, drills });
  const worker = createWorkerOn(base, {
    ports: { ...ports, ...oldPortsOf(ports, clock) },
    guards: (sources) => guardsOver({ ...sources, ports }),
    makeSafe: createMakeSafe(ports),
    planActs: createPlanActs({ runtime, ports, isBuiltin }),
    explainOutage: (machine, signal) => explainOutage(ports.diagnoses, machine, signal),
    notify: createNotify({ clock, log, store }, audience),
    approvals,
    keep,
    machines: knownMachines(ports),
    log,
    ...(leases && { leases }),
  });
  return { worker, ports, guardsOver, stopped };
}

/** The digest covers what decides whether a machine's power, Talos and GPUs are watched. */
function knownMachines({ inventory, talos }: Pick<Ports, "inventory" | "talos">): KnownMachines {
  const lines = allMachines(inventory).map(({ bmc, gpus, mains, name }) => [name, Boolean(bmc ?? mains), !talos.absent, gpus > 0].join());
  return { digest: hash("sha256", lines.sort().join("\n")).slice(0, 16), count: lines.length, host: hostname(), pid: process.pid };
}

/**
 * Refuses events about machines, pools and racks that do not exist. Otherwise a hold with a typo would protect nothing, and a rollout with
 * a typo would do nothing.
 */
const knownNames = (inventory: Inventory) => (definition: EventDefinition, data: unknown) => {
  const fields = data as { scope?: string; name?: string; machine?: string; machines?: readonly string[]; pool?: string };
  const { machine, pool, scope = pool === undefined ? undefined : "pool", name = pool } = fields;
  const named = machine ?? (scope === "machine" ? name : undefined);
  if (named !== undefined) inventory.machine(named);
  // A site's own event may mean anything by `machines`.
  if (builtinEvents.includes(definition)) for (const each of fields.machines ?? []) inventory.machine(each);
  if (name === undefined || (scope !== "pool" && scope !== "rack")) return;
  const known = [...new Set(allMachines(inventory).flatMap((item) => (scope === "pool" ? item.pool : (item.rack ?? []))))];
  if (known.includes(name)) return;
  const similar = nearest(name, known);
  throw new LightsoutError("LO_EVENT_INVALID", `${definition.type}: there is no ${scope} ${name}`, {
    hint: similar.length > 0 ? `Did you mean ${similar.join(" or ")}?` : `Known: ${known.join(", ") || `no ${scope} at all`}`,
  });
};
