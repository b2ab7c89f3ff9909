import { tmpdir } from "node:os";
import { join } from "node:path";
import type { Chat } from "#adapters/chat/port.ts";
import { rememberCluster } from "#adapters/cluster/cluster-seen.ts";
import type { Resolver } from "#adapters/dns/port.ts";
import { submit } from "#adapters/http/submit.ts";
import { createInventory } from "#adapters/inventory/mod.ts";
import type { OperatorApi, SiteStatus, Why, WhyPod } from "#adapters/operator/port.ts";
import type { TalosMachines } from "#adapters/os/port.ts";
import type { Triggers } from "#adapters/triggers/port.ts";
import { parseConfig } from "#config/load.ts";
import type { Config } from "#config/schema/schema.ts";
import { checkAttestation } from "#config/wire/attested.ts";
import { createDeclared } from "#config/wire/declared.ts";
import { loadFunctions, withBudgets } from "#config/wire/functions.ts";
import { machinesOf, patienceOf } from "#config/wire/machines.ts";
import { tellPeople } from "#config/wire/notifier.ts";
import { stormLimits } from "#config/wire/policy.ts";
import { createSiteWorker, siteSettings } from "#config/wire/site-worker.ts";
import { startWatchers } from "#config/wire/start-watchers.ts";
import { openTriggers } from "#config/wire/triggers.ts";
import {
  type Accepted,
  type Controller,
  type EventStore,
  type FunctionSpec,
  type Guard,
  handOverTimers,
  type Incoming,
  type RuntimeLog,
  type Stop,
  type TimerOwner,
  type Worker,
  withinOr,
} from "#events";
import { createOperatorApi } from "#functions/operator/operator.ts";
import type { Ports } from "#functions/shared/define/define.ts";
import { createIncarnation, type FakeTime, type Incarnation } from "#functions/testing/mod.ts";
import { vmBmc } from "#test/functions/hypervisors/mod.ts";
import { withEvictAfter } from "./evictions.ts";
import { withCutRestarting } from "./fast-paths.ts";
import { bareMetal, hostsYaml, type ProxmoxSite } from "./hypervisor-site.ts";
import { withChecks } from "./proof.ts";
// Loaded now, because fake time would run on while a process loads it.
import "#functions/ups/controllers/controller.ts";
import { alertmanager } from "./alerts.ts";
import { withFirmware } from "./firmware-site.ts";
import { gpuFaultsYaml, nvsentinelYaml } from "./gpus.ts";
import { fed, mainsYaml } from "./outlets.ts";
import { type Capacity, gpuMachines, limitOf, plainPoolsYaml, poolYaml } from "./pool.ts";
import type { Repairs } from "./sickness.ts";
import { createTerminal, type Typed } from "./terminal.ts";

const hex = (number: number) => number.toString(16).padStart(2, "0");

/** Three control planes, then workers. */
export const machineNames = (machines: number): readonly string[] =>
  Array.from({ length: machines }, (_, index) => (index < 3 ? `cp-${index + 1}` : `worker-${index - 2}`));

/** The STOP file of all simulated processes. One path per real process is enough, because it runs one simulation at a time. */
export const stopFile = join(tmpdir(), `lightsout-simulated-${process.pid}.stop`);

/** Sites up to this size have identical machines. Larger sites also have GPUs, pets and machines without a BMC. */
const largestUniformSite = 10;

/** What is special about the machine with this number. */
const specialOf = (index: number) => ({ gpus: index % 5 === 4 ? 4 : 0, pet: index % 9 === 8, bmc: index < 3 || index % 7 !== 6 });

/** The workers that have only Wake-on-LAN in a site with `wol`. */
const wakeOnly = ["worker-2", "worker-5"];

type Shape = {
  readonly machines: number;
  readonly maxUnavailable?: number;
  readonly waitForJobs?: string;
  readonly capacity?: Capacity;
  readonly wol?: boolean;
  readonly oneControlPlane?: boolean;
  readonly quorumLoss?: boolean;
  readonly outlets?: boolean;
  readonly gpus?: boolean;
  readonly repair?: Repairs;
  readonly checks?: boolean;
  readonly fastPaths?: boolean;
  readonly evicts?: boolean;
  readonly firmware?: boolean;
  readonly fleetBudget?: number;
  readonly proxmox?: ProxmoxSite;
};

const known = new Map<string, Config>();

/**
 * Returns the configuration of a site with three control planes, and workers on two switches. Each increment of `changes` alters a harmless
 * setting, to simulate an edit of the file.
 */
export function configOf(site: Shape, changes = 0): Config {
  const { capacity, gpus, machines, outlets, wol } = site;
  const soak = `${10 + (changes % 2)}m`;
  const key = JSON.stringify([
    machines,
    soak,
    capacity,
    wol,
    outlets,
    gpus,
    site.repair,
    site.maxUnavailable,
    site.waitForJobs,
    site.checks,
    site.proxmox,
  ]);
  const config = known.get(key) ?? (site.checks ? withChecks(parse(site, soak)) : parse(site, soak));
  known.set(key, config);
  const evicting = site.evicts ? withEvictAfter(config) : config;
  const declared = site.firmware ? withFirmware(evicting) : evicting;
  return withFleetBudget(withControlPlanes(site.fastPaths ? withCutRestarting(declared) : declared, site), site);
}

function withFleetBudget(config: Config, { fleetBudget }: Shape): Config {
  if (fleetBudget === undefined) return config;
  return { ...config, guards: { ...config.guards, budget: { ...config.guards.budget, fleet: `${fleetBudget}/24h` } } };
}

const withControlPlanes = (config: Config, { capacity, machines, oneControlPlane, quorumLoss }: Shape): Config => ({
  ...config,
  ...(oneControlPlane && { machines: config.machines.filter(({ name, role }) => role === "worker" || name === "cp-1") }),
  ...(oneControlPlane && capacity && { watts: { ...config.watts, limit: limitOf(machines - 2) } }),
  ...(quorumLoss && { guards: { ...config.guards, quorumLoss: "power-cycle" } }),
});

function parse(site: Shape, soak: string): Config {
  const { capacity, gpus: sickGpus, machines, maxUnavailable = 1, outlets, proxmox = bareMetal, repair, wol } = site;
  const names = [...machineNames(machines), ...(capacity ? gpuMachines.map(({ name }) => name) : [])];
  const written = names.map((name, index) => {
    const ofPool = gpuMachines[index - machines];
    const controlPlane = index < 3;
    const { gpus, pet, ...special } = machines > largestUniformSite ? specialOf(index) : { bmc: true, gpus: 0, pet: false };
    const bmc = (outlets ? fed[name]?.bmc : undefined) ?? special.bmc;
    const redfish = `kind: redfish, address: 10.0.10.${index + 1}, user: lightsout, password: "\${env:BMC_PASSWORD}"`;
    const way = wol && wakeOnly.includes(name) ? "kind: wol, address: 10.0.20.255" : redfish;
    const bmcYaml = JSON.stringify(vmBmc(proxmox, name)) ?? `{ ${way} }`;
    const isSick = sickGpus && (capacity ? ofPool !== undefined : !controlPlane);
    return `
  ${name}:
    role: ${controlPlane ? "control-plane" : "worker"}
    pool: ${controlPlane ? "control" : ofPool ? "gpu" : "general"}
    uuid: 4c4c4544-0033-4a10-8051-c7c04f5a32${hex(index + 1)}
    serial: SN7K3Q${hex(index + 1)}
    macs: [52:54:00:00:00:${hex(index + 1)}]
    address: 10.0.20.${index + 1}
    rack: ${index % 2 ? "b" : "a"}
    domains: [switch:${index % 2 ? "b" : "a"}]
    gpus: ${ofPool ? `${ofPool.gpus}\n    watts: ${ofPool.watts}\n    bootTime: ${ofPool.bootMs / 1000 + 30}s` : isSick ? 2 : gpus}${isSick ? `\n    ${gpuFaultsYaml}` : ""}
    pet: ${pet}${outlets ? mainsYaml(name, index + 1) : ""}${bmc ? `\n    bmc: ${bmcYaml}` : ""}`;
  });
  const jobs = site.waitForJobs ? `, waitForJobs: ${site.waitForJobs}` : "";
  const text = `site: simulated\ntrust: auto\nstorage: none\nserving: approve\nstopFile: ${stopFile}\nupgrade: { soak: ${soak}, maxUnavailable: ${maxUnavailable}${jobs} }\nmachines:${written.join("")}${hostsYaml(proxmox)}\n`;
  const pools = capacity ? poolYaml(capacity, machines, repair) : repair ? plainPoolsYaml(repair) : "";
  return parseConfig(text + pools + (sickGpus ? nvsentinelYaml : ""), {
    file: "lightsout.yaml",
    folder: "/nowhere",
    env: { BMC_PASSWORD: "a-password" },
  });
}

export const inventoryOf = (config: Config) =>
  createInventory({ site: config.site, machines: machinesOf(config), patience: patienceOf(config) });

/** A deliberate defect in the program, to prove that the invariants detect it. */
export interface Sabotage {
  readonly config?: (config: Config) => Config;
  readonly guards?: (guards: readonly Guard[]) => readonly Guard[];
  readonly functions?: (functions: readonly FunctionSpec[]) => readonly FunctionSpec[];
  readonly store?: (store: EventStore) => EventStore;
  readonly controller?: (controller: Controller) => Controller;
  readonly chat?: (chat: Chat) => Chat;
  readonly talos?: (talos: TalosMachines) => TalosMachines;
  readonly power?: (power: Ports["power"]) => Ports["power"];
  readonly status?: (status: SiteStatus) => SiteStatus;
  readonly why?: (why: Why) => Why;
}

/** One process of Lightsout. */
export interface Process {
  readonly name: string;
  readonly worker: Worker;
  readonly operator: OperatorApi;
  readonly state: "up" | "frozen" | "dead";
  /** Sends an event as a person does over HTTP, with all checks that such a request passes. */
  submit(type: string, data: object, id: string): Promise<Accepted>;
  /** Runs a command of the command line against its API. `undefined` if the process gives no answer. */
  type(command: string, withinMs?: number): Promise<Typed | undefined>;
  /** What `lightsout why` says about a machine. `undefined` if the process gives no answer. */
  why(machine: string): Promise<Why | undefined>;
  /** What `lightsout why pod` says about a pending pod. */
  whyPod(pod: string): Promise<WhyPod | undefined>;
  /** What `lightsout status` shows. `undefined` if the process gives no answer. */
  status(): Promise<SiteStatus | undefined>;
  readonly triggers: Triggers;
  /** The time of its wall clock. */
  now(): number;
  /** Sets the offset of its wall clock. */
  setClock(offsetMs: number): void;
  kill(): void;
  /** Kills the process after this many more calls to the store or the ports. */
  killAfter(calls: number): void;
  freeze(options?: { readonly guest?: boolean }): void;
  thaw(): void;
  /** Whether it was frozen at any time within the last `ms`. */
  wasFrozenWithin(ms: number): boolean;
  /** Reloads the configuration. As in the real program, the new worker starts before the old one stops. */
  reload(config: Config): Promise<void>;
}

/** The part of a process that a reload replaces. */
type Serving = Pick<Process, "worker" | "operator" | "submit" | "type" | "triggers" | "why" | "whyPod" | "status"> & { close: Stop };

/** How often a process polls the site and renews its lease, in milliseconds. */
export interface Pace {
  readonly lookMs: Readonly<Record<"nodes" | "serving" | "power" | "talos" | "scaler" | "ups", number>>;
  readonly leases: { readonly heartbeatMs: number; readonly ttlMs: number };
}

/** The real program polls every second. Simulations poll less often, because polling would take most of their time. */
export const paces = {
  /** For random histories, where speed matters most. */
  quick: {
    lookMs: { nodes: 25_000, serving: 60_000, power: 300_000, talos: 900_000, scaler: 300_000, ups: 50_000 },
    leases: { heartbeatMs: 20_000, ttlMs: 65_000 },
  },
  /** Like `quick`, but every renewal of a lease is seen, as the fast paths need. */
  leases: {
    lookMs: { nodes: 10_000, serving: 60_000, power: 300_000, talos: 900_000, scaler: 300_000, ups: 50_000 },
    leases: { heartbeatMs: 20_000, ttlMs: 65_000 },
  },
  /** For defects that depend on exact timing. */
  close: {
    lookMs: { nodes: 15_000, serving: 10_000, power: 120_000, talos: 120_000, scaler: 60_000, ups: 5000 },
    leases: { heartbeatMs: 4000, ttlMs: 15_000 },
  },
} satisfies Record<string, Pace>;

/** Starts the program as `lightsout serve` puts it together, over the ports of a simulated world. */
export async function startProcess(options: {
  readonly name: string;
  readonly config: Config;
  readonly store: EventStore;
  readonly time: FakeTime;
  readonly pace: Pace;
  readonly ports: Ports;
  readonly wallOffsetMs: number;
  readonly log: RuntimeLog;
  readonly sabotage: Sabotage;
  readonly chats?: readonly Chat[];
  /** Default: neither names nor dependencies are watched. */
  readonly resolver?: Resolver;
  /** Is added to the revision of every function. */
  readonly upgrades?: number;
  /** The site's own functions. */
  readonly own?: readonly FunctionSpec[];
  /** Every event that a typed command sends passes this, which gives it its id. */
  readonly onTyped: (event: Incoming, deliver: (id: string) => Promise<Accepted>) => Promise<Accepted>;
}): Promise<Process> {
  const { chats = [], log, name, pace, ports: world, sabotage, time } = options;
  const store = sabotage.store?.(options.store) ?? options.store;
  const clock = time.clock({ wallOffsetMs: options.wallOffsetMs });
  const outside = time.clock();
  let callsLeft = Number.POSITIVE_INFINITY;
  const life: Incarnation = createIncarnation({
    ...{ store, clock, ports: { ...world } },
    onPoint(_, self) {
      callsLeft -= 1;
      if (callsLeft <= 0) die(self);
    },
  });
  let state: Process["state"] = "up";
  let thawedAt = Number.NEGATIVE_INFINITY;
  const die = (self: Incarnation) => {
    state = "dead";
    self.kill();
  };

  let workers = 0;
  /** The runtime whose timers a reload continues. */
  let previous: TimerOwner | undefined;
  const serve = async (config: Config): Promise<Serving> => {
    const stops: Stop[] = [];
    const started = (stop: Stop) => void stops.unshift(stop);
    const functions = withBudgets([...(await loadFunctions(undefined)), ...(options.own ?? [])], config).map((spec) => ({
      ...spec,
      revision: (spec.revision ?? 0) + (options.upgrades ?? 0),
    }));
    const { worker, ports, guardsOver, stopped } = createSiteWorker(siteSettings(config), {
      ...{
        store: life.store,
        clock,
        log,
        inventory: inventoryOf(config),
        world: life.ports as unknown as Ports,
        drills: true,
        // Worker names decide which worker watches a machine. Fixed names keep a seed reproducible.
        leases: { ...pace.leases, newName: () => `${name}-${++workers}` },
      },
      functions: sabotage.functions?.(functions) ?? functions,
    });
    if (previous) handOverTimers(previous, worker.runtime);
    previous = worker.runtime;
    const guards = worker.runtime.guards as Guard[];
    guards.splice(0, guards.length, ...(sabotage.guards?.([...guards]) ?? guards));
    await worker.start();
    started(() => worker.stop());
    const operator = createOperatorApi({
      ...{ version: "simulated", ingress: `http@${name}`, worker, ports, arms: undefined, guardsOver, drills: true, stopFile: stopped },
      ...createDeclared({ config, ports, arms: undefined, refused: () => undefined }),
      clusterHealth: () => ({ ok: true, detail: "simulated" }),
      limits: stormLimits(config),
      pinOf: async () => undefined,
      testMessages: async () => [],
      tokens: async () => [],
      attested: (machine) => checkAttestation(machine, ports, clock),
    });
    const notifier =
      chats.length === 0
        ? undefined
        : tellPeople(config, {
            runtime: worker.runtime,
            operator,
            chats: chats.map((chat) => sabotage.chat?.(chat) ?? chat),
            inventory: ports.inventory,
            everyMs: pace.leases.heartbeatMs,
          });
    const watched = { arms: undefined, watchesCluster: true, watchesTalos: true, refused: () => undefined, intervalsMs: pace.lookMs };
    const { cluster, readinessOf } = rememberCluster(ports.cluster);
    const seeing = { ...ports, cluster: { ...ports.cluster, watch: cluster.watch } };
    await startWatchers(config, {
      worker,
      ports: seeing,
      guardsOver,
      adapt: sabotage.controller,
      resolver: options.resolver,
      ...watched,
      notifier,
      started,
      stopAfterWorker: (stop) => void stops.push(stop),
    });
    const alice = { operator, who: { name: "alice", role: "admin" }, headers: new Headers() } as const;
    return {
      worker,
      operator,
      submit: (type, data, id) => submit(alice, { type, data, id, source: "people" }),
      type: createTerminal({ ...operator, accept: (event) => options.onTyped(event, (id) => operator.accept({ ...event, id })) }, outside),
      triggers: openTriggers({ alertmanager }, { worker, inventory: ports.inventory, readinessOf }),
      why: (machine) => operator.why(machine).then(sabotage.why),
      whyPod: (pod) => operator.whyPod(pod),
      status: () => operator.status().then(sabotage.status),
      async close() {
        for (const stop of stops) await stop();
      },
    };
  };

  let serving = await serve(sabotage.config?.(options.config) ?? options.config);
  return {
    name,
    get worker() {
      return serving.worker;
    },
    get operator() {
      return serving.operator;
    },
    get triggers() {
      return serving.triggers;
    },
    get state() {
      return state;
    },
    submit: (...event) => serving.submit(...event),
    // A process that dies or stands still meanwhile gives no answer.
    why: (machine) => withinOr(outside, 60_000, serving.why(machine), undefined),
    whyPod: (pod) => Promise.race([serving.whyPod(pod), outside.sleep(1000).then(() => undefined)]),
    // Its calls must not use up those after which the process is to die.
    status: async () => (Number.isFinite(callsLeft) ? undefined : await withinOr(outside, 15_000, serving.status(), undefined)),
    type: (command, withinMs = 20_000) => Promise.race([serving.type(command), outside.sleep(withinMs).then(() => undefined)]),
    now: () => clock.now(),
    setClock: (offsetMs) => clock.set(offsetMs),
    kill: () => die(life),
    killAfter(calls) {
      callsLeft = calls;
    },
    freeze(options) {
      if (state !== "up") return;
      state = "frozen";
      life.stop(options);
    },
    thaw() {
      if (state !== "frozen") return;
      state = "up";
      thawedAt = outside.mono();
      life.resume();
      // NTP corrects the wall clock of a resumed virtual machine.
      void clock.sleep(60_000).then(() => clock.set(options.wallOffsetMs));
    },
    wasFrozenWithin: (ms) => state === "frozen" || outside.mono() - thawedAt <= ms,
    async reload(config) {
      const old = serving;
      serving = await serve(config);
      void old.close();
    },
  };
}
