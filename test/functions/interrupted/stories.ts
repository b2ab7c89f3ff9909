import { expect } from "vitest";
import type { FakeMachineOptions, FakeWorld } from "#functions/testing/mod.ts";
import { loseQuorum, lostControlPlane, lostQuorum } from "../control-plane/outage.ts";
import { serves } from "../power/outlets/mains-site.ts";
import { load } from "../repair/checks/checks.ts";
import { blockPod, move } from "../scaling/blocked-site.ts";
import { scaleOf } from "../scaling/site.ts";
import { fallSick } from "../sick.ts";
import type { Stage, Story } from "./play.ts";

export const machine = "gpu-02";

export interface Told extends Story {
  /** Throws unless the order was carried out. */
  done(world: FakeWorld): unknown;
  /** Where an interrupted run may park; default nowhere. */
  readonly parks?: RegExp;
  /** How else than ok it may end. */
  readonly ends?: RegExp;
}

const rack = (own: Partial<FakeMachineOptions> = {}) => ["gpu-01", { name: machine, ...own }, "gpu-03"];
const planes = (own: Partial<FakeMachineOptions> = {}) =>
  ["cp-01", "cp-02", "cp-03"].map((name) => ({ name, role: "control-plane" as const, ...own }));
const box = (world: FakeWorld) => world.machine(machine);
const isServing = (world: FakeWorld) => expect(serves(box(world))).toBe(true);
const allServe = (world: FakeWorld) => expect(world.machines().filter((one) => !serves(one))).toEqual([]);
const isOff = (world: FakeWorld) => expect(box(world).power()).toBe("off");
const isCycled = (world: FakeWorld) => expect([serves(box(world)), box(world).bootID()]).toEqual([true, `${machine}-boot-2`]);
const runs = (version: string, names: readonly string[]) => (world: FakeWorld) => {
  allServe(world);
  for (const name of names) expect(world.machine(name).system.running?.version).toBe(version);
};

/** A shutdown whose request never left cannot be told from one that hangs. */
const unknownShutdown = /it is unknown whether (os-shutdown|power-off) happened/;
const rest = /the run cannot continue/;

async function lose({ clock, worker, world }: Stage): Promise<void> {
  Object.assign(box(world), { pods: [{ name: "train-0", owner: "StatefulSet/train" }], volumes: ["pvc-1"] }).hang();
  await clock.sleep(60_000);
  await worker.runtime.incidents.open(machine, "seen to go", clock.now());
}

async function failGpu({ ports, world }: Stage, curedBy: "reboot" | "cold-cycle"): Promise<void> {
  await ports.gpus.inspect(machine);
  box(world).gpus.fail({ curedBy });
  await ports.gpus.inspect(machine);
}

async function* snapshot() {
  yield Buffer.from("etcd of revision 7\nwhole");
}

const lost = { order: ["node-lost", { machine }], prepare: lose, done: isCycled } as const;
const withoutApi = { machines: rack({ role: "control-plane" }), etcd: true, prepare: loseQuorum(machine), done: isCycled } as const;
const gpus = rack({ gpus: 2, gpuFaults: { upTo: "cold-cycle", wait: "1m", soak: "10s", lemon: "3/30d" } });
const isRepaired = (world: FakeWorld) =>
  expect([serves(box(world)), box(world).gpus.failed(), box(world).node.labels]).toEqual([true, 0, {}]);
const scaling = { machines: rack({ gpus: 1 }), policy: { scale: scaleOf() } };
const watched = ({ world }: Stage) => world.ports.scheduling.watch(() => undefined);
const asleep = (stage: Stage) => watched(stage).then(() => stage.carryOut("sleep-requested", { machine }));
const battery = ["battery-off-requested", { machine, reason: "the battery is low" }] as const;
const rebootLabel = "nke.nvidia.com/reboot";
const to = "v1.14.0";

/** One order for every built-in function that acts or starts runs, by a name that begins with the function's id. */
export const stories = {
  "node-lost": { ...lost, machines: rack() },
  "node-lost with trust ask": { ...lost, machines: rack({ trust: "ask" }) },
  "node-lost with only a plug": { ...lost, machines: rack({ withoutBmc: true, outlets: 1 }) },
  recover: { ...lost, machines: rack(), order: ["recovery-requested", { machine }] },
  "recover-each": { ...lost, machines: rack(), order: ["recoveries-requested", { machines: [machine] }] },
  "control-plane-lost": { ...withoutApi, order: ["control-plane-lost", lostControlPlane(machine)] },
  "control-plane-lost with only a plug": {
    ...withoutApi,
    machines: rack({ role: "control-plane", withoutBmc: true, outlets: 1 }),
    order: ["control-plane-lost", lostControlPlane(machine)],
  },
  "quorum-lost": { ...withoutApi, order: ["quorum-lost", lostQuorum(machine)] },
  "hypervisor-lost": {
    machines: rack({ hypervisor: { node: machine }, alive: "tcp://192.0.2.1:8006" }),
    prepare: async ({ world }) => box(world).hang(),
    order: ["hypervisor-lost", { machine }],
    done: (world) => expect([box(world).up(), box(world).did.off]).toEqual([true, 1]),
  },
  "power-cycle": { machines: rack(), order: ["power-cycle", { machine }], done: isCycled, parks: unknownShutdown },
  "power-cycle --hard": { machines: rack(), order: ["power-cycle", { machine, hard: true }], done: isCycled },
  "power-cycle with only two plugs": {
    machines: rack({ withoutBmc: true, outlets: 2 }),
    order: ["power-cycle", { machine }],
    done: isCycled,
    parks: unknownShutdown,
  },
  "machine-reboot": { machines: rack(), order: ["machine-reboot-requested", { machine }], done: isCycled },
  "power-off": { machines: rack(), order: ["power-off-requested", { machine }], done: isOff },
  "power-on": {
    machines: rack(),
    prepare: ({ carryOut }) => carryOut("power-off-requested", { machine }),
    order: ["power-on-requested", { machine }],
    done: isServing,
  },
  drill: {
    machines: rack(),
    order: ["drill-requested", { machine, forceOff: false }],
    done: isCycled,
    parks: unknownShutdown,
    ends: /has no result/,
  },
  "drill with a forced power-off": {
    machines: rack(),
    order: ["drill-requested", { machine, forceOff: true }],
    done: isServing,
    parks: unknownShutdown,
    ends: /has no result/,
  },
  "drill-each": {
    machines: rack(),
    order: ["drills-requested", { machines: [machine], forceOff: false }],
    done: isCycled,
    parks: new RegExp(`${unknownShutdown.source}|${rest.source}`),
    ends: /has no result/,
  },
  "restart-bmc": {
    machines: rack(),
    order: ["bmc-restart-requested", { machine }],
    done: (world) => expect(box(world).writes).toHaveLength(1),
    parks: /unknown whether reset-controller happened/,
  },
  revive: {
    machines: rack({ outlets: 2 }),
    prepare: ({ world }) => Object.assign(box(world).bmc, { silent: true }),
    order: ["revive-requested", { machine }],
    done: isCycled,
  },
  "battery-off": { machines: rack(), order: battery, done: isOff },
  "battery-back": {
    machines: rack(),
    prepare: ({ carryOut }) => carryOut(...battery),
    order: ["battery-back-requested", { machine }],
    done: isServing,
  },
  sleep: {
    ...scaling,
    prepare: watched,
    order: ["sleep-requested", { machine }],
    done: (world) => expect(box(world).power() === "off" || serves(box(world))).toBe(true),
    parks: unknownShutdown,
    ends: /stays awake/,
  },
  "sleep with only a plug": {
    ...scaling,
    machines: rack({ gpus: 1, withoutBmc: true, outlets: 1 }),
    prepare: (stage) => watched(stage).then(() => stage.carryOut("drill-requested", { machine })),
    order: ["sleep-requested", { machine }],
    done: (world) => expect(!box(world).outlets[0]?.isOn() || serves(box(world))).toBe(true),
    ends: /stays awake/,
    parks: unknownShutdown,
  },
  "make-room": {
    machines: ["gpu-01", machine].map((name) => ({ name, gpus: 1 })),
    policy: { scale: scaleOf({ drain: true }) },
    prepare: ({ world }) => blockPod(world, machine),
    order: ["pod-blocked", { machine, ...move }],
    done: (world) => expect([serves(box(world)), world.workloads.running("web")]).toEqual([true, ["gpu-01"]]),
    ends: /no longer pending|have changed since the move was planned/,
  },
  wake: { ...scaling, prepare: asleep, order: ["wake-requested", { machine }], done: isServing },
  repair: {
    machines: rack({ repair: "power-cycle" }),
    prepare: ({ clock, worker, world }) => fallSick({ clock, world, store: worker.runtime.store }, machine, "hung-runtime"),
    order: ["repair-due", { machine, reason: "the container runtime is down" }],
    done: isCycled,
    parks: unknownShutdown,
  },
  "repair-now": {
    machines: rack(),
    prepare: ({ clock, worker, world }) => fallSick({ clock, world, store: worker.runtime.store }, machine, "dead-kubelet"),
    order: ["repair-requested", { machine, level: "restart" }],
    // A restart that was noted and never sent is not repeated.
    ends: /No repair is left to try after a restart of kubelet/,
    done: (world) => expect(serves(box(world))).toBe(box(world).system.restarted.length === 1),
  },
  "gpu-repair": {
    machines: gpus,
    prepare: (stage) => failGpu(stage, "cold-cycle"),
    order: ["gpu-repair-due", { machine, reason: "Xid 79" }],
    done: isRepaired,
    parks: unknownShutdown,
  },
  "gpu-repair-now": {
    parks: unknownShutdown,
    machines: gpus,
    prepare: (stage) => failGpu(stage, "reboot"),
    order: ["gpu-repair-requested", { machine }],
    done: isRepaired,
  },
  "late-return": {
    machines: rack(),
    async prepare({ worker, world }) {
      Object.assign(box(world).node, { unschedulable: true, cordonedBy: "test/earlier", taintedAt: 0 });
      const obligations = (["cordon", "out-of-service-taint"] as const).map((kind) => ({ kind, machine, undo: "" }));
      const quarantine = { run: "earlier", reason: "timed out", since: "2026-01-01T00:00:00Z" };
      await worker.runtime.ledger.change(machine, (entry) => ({ ...entry, quarantine, left: { run: "earlier", obligations } }));
    },
    order: ["node-returned-late", { recovery: "earlier", bootBefore: "earlier", systemBefore: null, machine }],
    done: isServing,
  },
  untaint: {
    machines: rack(),
    async prepare({ worker, world }) {
      box(world).node.taintedAt = 0;
      const obligations = [{ kind: "out-of-service-taint", machine, undo: "" } as const];
      await worker.runtime.ledger.change(machine, (entry) => ({ ...entry, left: { run: "earlier", obligations } }));
    },
    order: ["fenced-node-booted", { bootBefore: "earlier", machine }],
    done: isServing,
  },
  "gpu-release": {
    machines: gpus,
    prepare: (stage) => failGpu(stage, "reboot"),
    order: ["gpu-release-requested", { machine }],
    done: isServing,
  },
  "reboot-request": {
    machines: gpus,
    policy: { rebootLabel },
    async prepare({ ports, world }) {
      box(world).node.labels[rebootLabel] = "requested-by-nvsentinel";
      await ports.gpuRepairs.request(machine, { bootId: box(world).bootID(), at: 0 });
    },
    order: ["reboot-labelled", { machine }],
    done: (world) => expect([serves(box(world)), box(world).did.reboot, box(world).node.labels]).toEqual([true, 1, {}]),
  },
  "csr-approver": {
    machines: rack(),
    policy: { serving: "approve" },
    prepare: ({ world }) => world.askServing(machine),
    order: ["serving-requested", { machine, request: "csr-1", uid: "uid-csr-1" }],
    done: (world) => expect(box(world).did.approve).toBe(1),
  },
  "drift-repair": {
    machines: rack(),
    policy: { drift: { repair: ["labels"] } },
    prepare: ({ world }) => world.configs.declare(machine, { labels: { rack: "a" } }),
    order: ["drift-found", { machine, drift: [{ of: "labels", declared: "rack=a", running: "" }] }],
    done: (world) => expect(box(world).node.labels).toEqual({ rack: "a" }),
  },
  rebuild: {
    machines: [{ name: "cp-01", role: "control-plane" }, ...rack()],
    order: ["rebuild-requested", { machine }],
    done: (world) => expect([serves(box(world)), box(world).did.wipe, box(world).did.install]).toEqual([true, 1, 1]),
    parks: rest,
  },
  "rebuild of a control plane": {
    machines: planes(),
    etcd: true,
    order: ["rebuild-requested", { machine: "cp-02" }],
    done: allServe,
    parks: rest,
  },
  remove: {
    machines: planes(),
    etcd: true,
    order: ["removal-requested", { machine: "cp-02" }],
    done: (world) => expect([world.machine("cp-02").node.exists, world.etcd.members.length]).toEqual([false, 2]),
    parks: unknownShutdown,
  },
  install: {
    machines: [{ name: "cp-01", role: "control-plane" }, ...rack({ blank: true })],
    order: ["install-requested", { machine }],
    done: isServing,
    parks: rest,
  },
  upgrade: {
    machines: rack(),
    order: ["upgrade-requested", { machine, version: to }],
    done: runs(to, [machine]),
    parks: /starts at the next boot|does not show this installation/,
  },
  "upgrade whose reboot hangs": {
    machines: rack({ repair: "power-cycle" }),
    prepare: async ({ world }) => box(world).sickness.begin("hangs-at-shutdown"),
    order: ["upgrade-requested", { machine, version: to }],
    done: runs(to, [machine]),
    parks: /starts at the next boot|does not show this installation|did not come back from its reboot/,
  },
  check: { machines: rack({ checks: [load] }), order: ["check-requested", { machine }], done: isServing },
  rollout: {
    machines: ["gpu-01", machine],
    order: ["rollout-requested", { version: to }],
    done: runs(to, ["gpu-01", machine]),
    parks: /starts at the next boot|does not show this installation/,
  },
  "config-rollout, with config-apply": {
    machines: [machine],
    prepare: ({ world }) => world.configs.patches.set(machine, ["files: motd"]),
    order: ["config-rollout-requested", {}],
    done: (world) => expect([serves(box(world)), box(world).system.configuration]).toEqual([true, world.configs.text(machine)]),
    parks: rest,
  },
  "firmware-rollout, with firmware-update": {
    machines: [{ name: machine, firmware: [{ settings: { SriovGlobalEnable: "Enabled" } }] }],
    order: ["firmware-rollout-requested", {}],
    done: (world) => expect([serves(box(world)), box(world).firmware.attributes.SriovGlobalEnable]).toEqual([true, "Enabled"]),
    parks: rest,
  },
  "kubernetes-upgrade, with component-upgrade": {
    machines: [
      { name: "cp-01", role: "control-plane", talos: to },
      { name: machine, talos: to },
    ],
    order: ["kubernetes-upgrade-requested", { version: "v1.37.0" }],
    done: async ({ ports }) => expect((await ports.cluster.nodes()).map((node) => node.kubeletVersion)).toEqual(["v1.37.0", "v1.37.0"]),
  },
  "cold-start": {
    machines: [...planes({ off: true }), { name: machine, off: true }],
    etcd: true,
    order: ["cold-start-requested", { reason: "blackout" }],
    done: allServe,
  },
  bootstrap: {
    machines: [
      { name: "cp-01", role: "control-plane", blank: true },
      { name: machine, blank: true },
    ],
    etcd: true,
    order: ["bootstrap-requested", { reason: "a new rack" }],
    done: allServe,
    parks: /the run cannot continue|unknown whether bootstrap/,
  },
  "etcd-restore, with etcd-bootstrap": {
    machines: planes(),
    etcd: true,
    async prepare({ clock, world }) {
      await world.snapshots.store("test-old.db", snapshot());
      world.etcd.members = [];
      await clock.sleep(60_000);
    },
    order: ["etcd-restore-requested", { machine: "cp-01", snapshot: "test-old.db" }],
    done: (world) => expect(world.etcd.quorate()).toBe(true),
    parks: /unknown whether bootstrap/,
  },
} satisfies Record<string, Told>;
