import type { ServingRequest } from "#adapters/cluster/port.ts";
import type { Inventory, Machine } from "#adapters/inventory/port.ts";
import type { Os } from "#adapters/os/port.ts";
import { type Clock, createMemoryStore, createSecrets, type Duration, LightsoutError, UnsupportedError } from "#events";
import { type OldFakeWorld, oldFakesOf, withOldRoom } from "../deprecated.ts";
import { createGpus } from "../gpus/controllers/gpus.ts";
import { createBaselines } from "../repair/controllers/baseline/baselines.ts";
import type { GivenPorts, Ports } from "../shared/define/define.ts";
import { createShed } from "../shared/fleet/shed.ts";
import { createGpuRepairs } from "../shared/ports/gpu-repairs.ts";
import { createRepairs } from "../shared/ports/repairs.ts";
import { isDisk } from "../shared/rules/disks.ts";
import type { Sent, Surroundings, Written } from "./boot.ts";
import { createFakeMachine } from "./chassis.ts";
import { createFakeCluster } from "./cluster.ts";
import { createFakeConfigs, type FakeConfigs } from "./configs.ts";
import { createFakeEtcd, type FakeEtcd } from "./etcd.ts";
import { createFakeEvictions } from "./evictions.ts";
import { createFakeApi, type FakeApi, type FakePod } from "./faults.ts";
import { type FakeMachine, factsOf } from "./machine.ts";
import { createFakeMains } from "./mains.ts";
import {
  createFakeDrills,
  createFakeHistory,
  createFakePolicy,
  createFakeRestrictions,
  createFakeSnapshots,
  createFakeStorage,
  type FakeDrills,
  type FakeHistory,
  type FakePolicy,
  type FakeRestrictions,
  type FakeSnapshots,
  type FakeStorage,
  noCapacity,
  noChildRuns,
  noManualFences,
} from "./memory-ports.ts";
import { createFakeNetboot, type FakeNetboot } from "./netboot.ts";
import { createFakeCni, createFakeKubeconfig, type FakeCni, type FakeKubeconfig } from "./new-cluster.ts";
import { createFakePower, limitedBmcs } from "./power.ts";
import { createFakeScheduling } from "./scheduling.ts";
import { isOutOfReach } from "./symptoms.ts";
import { createFakeTalos } from "./talos.ts";
import { createTalosContext } from "./talos-context.ts";
import { createTimeline } from "./timeline.ts";
import type { FakeWorkloads } from "./workloads.ts";

/** A simulated rack: machines, and the ports that reach them. */
export interface FakeWorld extends OldFakeWorld {
  readonly ports: GivenPorts;
  readonly api: FakeApi;
  readonly etcd: FakeEtcd;
  readonly configs: FakeConfigs;
  readonly netboot: FakeNetboot;
  readonly snapshots: FakeSnapshots;
  readonly storage: FakeStorage;
  readonly policy: FakePolicy;
  readonly kubeconfig: FakeKubeconfig;
  readonly cni: FakeCni;
  readonly drills: FakeDrills;
  readonly restrictions: FakeRestrictions;
  readonly history: FakeHistory;
  readonly workloads: FakeWorkloads;
  /** A machine with its settings and counters. Throws if no machine has this name. */
  machine(name: string): FakeMachine;
  machines(): readonly FakeMachine[];
  /** Makes the machine's kubelet request a serving certificate. The request is correct except for what `change` changes. */
  askServing(machine: string, change?: Partial<ServingRequest>): ServingRequest;
  /** Safety violations on all machines and in etcd: a message for each thing that happened but must never happen. */
  violations(): readonly string[];
}

/** Everything about a machine may be set; only its name is required. */
export type FakeMachineOptions = Partial<Machine> & {
  readonly name: string;
  /** The machine is off at the start. */
  readonly off?: boolean;
  /** The machine is off, with nothing on its disk and no Node. */
  readonly blank?: boolean;
  /** The version of Talos that is declared for the machine and runs on it. Default `v1.13.9`. */
  readonly talos?: string;
  /** The machine has no BMC, so its power button can only be pressed manually. */
  readonly withoutBmc?: boolean;
  /** The machine's `bmc` is Wake-on-LAN, or a KVM that is wired to the machine's buttons and power LED. */
  readonly switchedBy?: "wol" | "kvm";
  /** How many outlets supply the machine. Default 0. */
  readonly outlets?: number;
  /** The pods on the machine at the start. Default none. */
  readonly pods?: readonly FakePod[];
};

export interface FakeWorldOptions {
  /** A name alone gives a default worker with an identity of its own. An object may set anything else about the machine. */
  readonly machines: readonly (string | FakeMachineOptions)[];
  /** Default `"test"`, the site of `testRun`. */
  readonly site?: string;
  /** The grace period: how long an unresponsive machine has to come back by itself. Default 30 s. */
  readonly patience?: Duration;
  /** Initial overrides of the default policy. The guards `watts` and `quiet` exist only if they are configured here. */
  readonly policy?: Partial<FakePolicy>;
  /** If true, the cluster's API answers only while etcd has a majority. Default false: it always answers. */
  readonly etcd?: boolean;
  /** Called for each request of Lightsout when it reaches a machine, before it takes effect. */
  readonly onReached?: (sent: Sent) => void;
  /**
   * Called when a disk is wiped or Talos is installed on it. By default, a write to any disk but the currently declared one is a violation.
   */
  readonly onWritten?: (written: Written) => void;
}

/**
 * Creates one small simulated world behind all ports: the power drives the operating systems, and these drive the Nodes and etcd. It uses
 * only microtasks and `clock`, so that it runs under `testRun` and `crashEverywhere`. Everything that happens is counted.
 * @example
 * const world = createFakeWorld(time.clock(), { machines: ["worker-01", { name: "gpu-01", gpus: 4 }] });
 * world.machine("gpu-01").bmc.silent = true;
 */
export function createFakeWorld(clock: Clock, options: FakeWorldOptions): FakeWorld {
  const { site = "test", patience = "30s" } = options;
  const given = options.machines.map((one) => (typeof one === "string" ? { name: one } : one) as FakeMachineOptions);
  const all = given.map(({ off: _off, blank: _blank, talos: _talos, pods: _pods, withoutBmc, switchedBy, outlets, ...machine }, index) => {
    const mains = Array.from({ length: outlets ?? 0 }, (_, pdu) => ({ kind: "apc", name: `apc 10.0.3.${pdu + 1} outlet ${index + 1}` }));
    const { bmc, ...facts } = factsOf(
      { ...(switchedBy && limitedBmcs[switchedBy]), ...(mains.length > 0 && { mains }), ...machine },
      index + 1,
    );
    return withoutBmc || !bmc ? facts : { ...facts, bmc };
  });
  const timeline = createTimeline(clock);
  const configs = createFakeConfigs(all);
  for (const { name, talos } of given) if (talos !== undefined) configs.declare(name, { version: talos });
  const netboot = createFakeNetboot(timeline, configs);
  const etcd = createFakeEtcd({
    timeline,
    runs: (name) => find(name).serves() && find(name).canRunEtcd(),
    controlPlanes: () => all.filter(({ role }) => role === "control-plane").map(({ name }) => name),
  });
  const presentApi = createFakeApi(() => {
    timeline.catchUp();
    return options.etcd !== true || etcd.quorate();
  });
  const api = withOldRoom(presentApi, (name) => find(name).facts.node);
  const reached = options.onReached ?? (() => undefined);
  const mustBeDeclared = ({ machine, serial, what }: Written) => {
    const { disk: declared } = configs.declared(machine);
    const { system, violations } = find(machine);
    if (declared && !system.disks.some((disk) => disk.serial === serial && isDisk(disk, declared)))
      violations.push(`${machine}: disk ${serial} was ${what}, which is not the declared one`);
  };
  const written = options.onWritten ?? mustBeDeclared;
  const around: Surroundings = { timeline, netboot, configs, etcd, networked: () => !api.needsCni || api.hasCni, reached, written };
  const machines = all.map((facts, index) =>
    createFakeMachine(facts, around, given[index]?.blank ? "blank" : given[index]?.off ? "off" : "on"),
  );
  const byName = new Map(machines.map((machine) => [machine.name, machine]));
  const find = (name: string): FakeMachine => {
    const machine = byName.get(name);
    if (machine) return machine;
    throw new LightsoutError("LO_UNKNOWN_MACHINE", `There is no machine named "${name}" in the fake world`, {
      hint: `It has ${machines.map((item) => item.name).join(", ")}`,
    });
  };
  for (const { name, pods } of given) if (pods) find(name).pods = [...pods];
  for (const { facts, system, name } of machines) {
    if (facts.role === "control-plane" && system.configuration !== undefined) etcd.found(name);
  }
  const powers = new Map(machines.map((machine) => [machine.name, createFakePower(machine, clock, { reached, timeline })]));
  const sleep = (ms: number, signal?: AbortSignal) => clock.sleep(ms, signal);
  const talosAt = (machine: FakeMachine, at?: string) =>
    createFakeTalos(createTalosContext({ machine, at, around, sleep, machines: () => machines, roles: () => talos.credential().roles }));
  const systems = new Map(machines.map((machine) => [machine.name, talosAt(machine)]));
  const inventory: Inventory = {
    site,
    machines: () => machines.map(({ facts }) => facts).filter(({ hypervisor }) => !hypervisor),
    hypervisors: () => all.filter(({ hypervisor }) => hypervisor),
    machine: (name) => find(name).facts,
    has: (name) => machines.some((machine) => machine.name === name),
    byNode: (node) => machines.find(({ facts }) => facts.node === node && !facts.hypervisor)?.facts,
    patience: () => patience,
  };
  const os: Os = {
    hasAddress: () => true,
    async probe(sign) {
      const answered = machines.some((machine) => machine.facts.alive === sign && machine.up());
      return { answered, seen: answered ? "connected" : "no answer in 3s" };
    },
    async signsOfLife(name) {
      const machine = find(name);
      const kubelet = (machine.reports() && !isOutOfReach(machine)) || machine.host.kubeletAnswers;
      const talos = machine.answers() !== undefined && !machine.system.faults.silent && !isOutOfReach(machine);
      // A kernel that runs refuses connections to a port on which nothing listens.
      const unanswered =
        machine.up() && !isOutOfReach(machine) ? { seen: "ECONNREFUSED", refused: true as const } : { seen: "no answer in 3s" };
      return [
        { service: "kubelet", answered: kubelet, ...(kubelet ? { seen: `TLS, CN=${name}` } : unanswered) },
        { service: "talos", answered: talos, seen: talos ? "TLS" : "no answer in 3s" },
      ];
    },
  };
  const ofEach =
    <Port>(ports: ReadonlyMap<string, Port>, what: string) =>
    (name: string): Port => {
      const found = ports.get(find(name).name);
      if (found) return found;
      throw new LightsoutError("LO_UNKNOWN_MACHINE", `${name} has no ${what}`);
    };
  const talosOf = ofEach(systems, "Talos");
  const powerOf = ofEach(powers, "power");
  const snapshots = createFakeSnapshots(clock);
  const storage = createFakeStorage();
  const policy = { ...createFakePolicy(), ...options.policy };
  const drills = createFakeDrills(clock);
  const kubeconfig = createFakeKubeconfig(options.etcd === true && etcd.members.length === 0);
  const cni = createFakeCni(() => {
    api.hasCni = true;
  });
  const restrictions = createFakeRestrictions(clock, inventory);
  const history = createFakeHistory(clock);
  const { pendingPods, scheduling, workloads } = createFakeScheduling({ clock, machines, api });
  const cluster = createFakeCluster({ clock, site, machines, api, pendingPods });
  const power: Ports["power"] = {
    of(name) {
      if (!find(name).facts.bmc) throw new UnsupportedError(name, "power", "it has no BMC in the inventory");
      return powerOf(name);
    },
  };
  const talos: Ports["talos"] = {
    of: (name, at) => (at === undefined ? talosOf(name) : talosAt(find(name), at)),
    credential: () => ({ expiresAt: clock.now() + 365 * 86_400_000, roles: ["os:admin"] }),
    close: async () => undefined,
  };
  const ports: Ports = {
    inventory,
    power,
    mains: createFakeMains(machines, reached, clock),
    cluster,
    scheduling,
    os,
    talos,
    gpus: createGpus({ store: createMemoryStore({ clock }), clock, ports: { inventory, talos, cluster, power } }),
    repairs: createRepairs(createMemoryStore({ clock })),
    baselines: createBaselines({ store: createMemoryStore({ clock }), clock, ports: { inventory, talos, cluster, storage } }),
    gpuRepairs: createGpuRepairs(createMemoryStore({ clock })),
    configs,
    netboot,
    snapshots,
    storage,
    supplies: [],
    shed: createShed(createMemoryStore({ clock }), () => clock.now()),
    childRuns: noChildRuns,
    capacity: noCapacity(clock),
    evictions: createFakeEvictions(cluster, inventory, restrictions),
    manualFences: noManualFences,
    diagnoses: { of: async () => undefined, all: async () => new Map(), examine: async () => undefined },
    drills,
    restrictions,
    history,
    policy,
    kubeconfig,
    cni,
  };
  const old = oldFakesOf({ api, ports, reasons: restrictions.reasons }, clock);
  return {
    ...old,
    ports: Object.assign(old.ports, { secrets: createSecrets().port }),
    ...{ api, etcd, configs, netboot, snapshots, storage, policy, drills, restrictions, history, kubeconfig, cni, workloads },
    machine: find,
    machines: () => machines,
    askServing(name, change = {}) {
      const { facts } = find(name);
      const number = api.requests.length + api.approved.length + 1;
      const request: ServingRequest = {
        ...{ name: `csr-${number}`, uid: `uid-csr-${number}`, resourceVersion: "1" },
        username: `system:node:${facts.node}`,
        groups: ["system:nodes", "system:authenticated"],
        usages: ["digital signature", "server auth"],
        csr: {
          ...{ commonName: `system:node:${facts.node}`, organizations: ["system:nodes"], dnsNames: [facts.node], others: 0 },
          addresses: facts.address === undefined ? [] : [facts.address],
        },
        ...change,
      };
      api.requests.push(request);
      return request;
    },
    violations() {
      timeline.catchUp();
      return [...machines.flatMap((machine) => machine.violations), ...etcd.violations];
    },
  };
}
