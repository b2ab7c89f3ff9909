import { expect, test } from "vitest";
import { BusyError, DeviceError } from "#events";
import powerCycle from "#functions/power/power-cycle.ts";
import powerOff from "#functions/power/power-off.ts";
import type { FakeWorld } from "#functions/testing/mod.ts";
import upgrade from "#functions/upgrade/upgrade.ts";
import { agreeing, machine, tellEverywhere } from "../../everywhere.ts";
import { rack, shows, startRig } from "../../rig.ts";

test("a blocked drain shows its reason in lists and in the journal, and its budget is a question of its own", async () => {
  const rig = await startRig({ machines: rack });
  rig.world.machine("gpu-01").pods = [
    { name: "web-1", blockedBy: "web" },
    { name: "db-0", irreplaceable: "local-volume" },
  ];
  const run = await rig.say("power-off-requested", { machine: "gpu-01" });
  await rig.clock.sleep(10_000);
  const reason = "default/web-1 (PodDisruptionBudget web)";
  expect((await rig.summary(run))?.reason).toBe(`Drain: ${reason}`);
  expect((await rig.journal(run)).at(-1)).toMatchObject({ is: "waiting", step: "drain", reason });
  await shows(rig, run, "Override the budget?");
  expect((await rig.summary(run))?.reason.match(/default\/[\w-]+/g)).toEqual(["default/web", "default/web-1"]);
  await rig.answer(run, true);
  await shows(rig, run, "Stop them and continue?");
  expect((await rig.summary(run))?.reason.match(/default\/[\w-]+/g)).toEqual(["default/db-0"]);
  expect(rig.world.machine("gpu-01").power()).toBe("on");
  await rig.answer(run, true);
  expect(await rig.ended(run)).toBe("ok");
});

test("a yes to a pod that was ending does not cover the budget of the one that has taken its name", async () => {
  const rig = await startRig({ machines: rack });
  const box = rig.world.machine("gpu-01");
  const pod = { name: "instance-manager-1", owner: "InstanceManager/instance-manager-1", ofMachine: true };
  box.pods = [{ ...pod, terminating: true }];
  const run = await rig.say("power-off-requested", { machine: "gpu-01" });
  await shows(rig, run, "Stop them and continue?");
  box.pods = [{ ...pod, blockedBy: pod.name }];
  await rig.answer(run, true);
  await shows(rig, run, "Override the budget?");
  await rig.answer(run, false);
  expect([await rig.ended(run), box.writes, box.node.unschedulable]).toEqual(["denied", [], false]);
});

test("nobody is asked about a pod whose eviction the API has not decided: it is drained again", async () => {
  const rig = await startRig({ machines: rack });
  const { cluster } = rig.world.ports;
  const { drain } = cluster;
  const busy = { evicted: [], left: [{ pod: "default/web-1", why: "slow down" }], irreplaceable: [], undecided: ["default/web-1"] };
  let times = 0;
  cluster.drain = async (...given) => (times++ < 3 ? busy : drain(...given));
  expect([await rig.ended(await rig.say("power-off-requested", { machine: "gpu-01" })), times]).toEqual(["ok", 4]);
});

test.for(["node", "cordon", "drain", "pods", "uncordon"])("a power cycle waits out five minutes of 429 to every `%s`", async (method) => {
  const rig = await startRig({ machines: rack });
  const { cluster } = rig.world.ports;
  const real = cluster[method];
  let until: number | undefined;
  cluster[method] = async (...given) => {
    until ??= rig.clock.mono() + 300_000;
    if (rig.clock.mono() < until) throw new BusyError({ target: "gpu-01", operation: method }, "HTTP 429", 1000);
    return real(...given);
  };
  const run = await rig.say("power-cycle", { machine: "gpu-01" });
  const box = rig.world.machine("gpu-01");
  expect([await rig.ended(run), box.did.drain, box.node.unschedulable]).toEqual(["ok", 1, false]);
  expect((await rig.runtime.ledger.of("gpu-01")).quarantine).toBeUndefined();
});

test("a power-off that leaves a terminating pod asks first, and its result names the pod", async () => {
  const rig = await startRig({ machines: rack });
  const box = rig.world.machine("gpu-01");
  box.pods = [{ name: "db-0", owner: "StatefulSet/db", terminating: true }];
  const run = await rig.say("power-off-requested", { machine: "gpu-01" });
  await shows(
    rig,
    run,
    "default/db-0 (still terminating). If you move or end these pods, the drain continues by itself. Stop them and continue?",
  );
  expect(box.power()).toBe("on");
  await rig.answer(run, true);
  expect(await rig.ended(run)).toBe("ok");
  expect((await rig.lines(run)).at(-1)).toMatch(/The drain left default\/db-0 .*only when gpu-01 is on again/);
});

async function hangInDrain(order: string) {
  const rig = await startRig({ machines: rack, watch: true });
  const box = rig.world.machine("gpu-01");
  box.pods = [{ name: "web-1", blockedBy: "web" }];
  await rig.clock.sleep(60_000);
  const run = await rig.say(order, { machine: "gpu-01" });
  await shows(rig, run, "PodDisruptionBudget");
  box.hang();
  await rig.clock.sleep(20 * 60_000);
  return { rig, run, box, sent: box.writes.map(({ verb }) => verb) };
}

test("a machine that hangs in the blocked drain of a cycle is restarted once, and serves again", async () => {
  const { box, rig, run, sent } = await hangInDrain("power-cycle");
  expect([await rig.ended(run), sent]).toEqual(["superseded", ["force-off", "power-on"]]);
  expect([box.isReady(), box.node.unschedulable]).toEqual([true, false]);
});

test("a machine that hangs in the blocked drain of a power off is not restarted, and the order still asks", async () => {
  const { rig, run, sent } = await hangInDrain("power-off-requested");
  expect([(await rig.summary(run))?.status, sent]).toEqual(["asking", []]);
});

/** A pet makes a guard ask before the machine goes down, so that its Node can change while the act waits. */
async function askedBeforeShutdown(order: string, hasNode: boolean) {
  const rig = await startRig({
    machines: [{ name: "gpu-01", offFor: "60s" }, "gpu-02", "gpu-03"],
    functions: [powerOff, powerCycle, upgrade],
  });
  const box = rig.world.machine("gpu-01");
  const { cluster } = rig.world.ports;
  const { drain } = cluster;
  const startPet = () => Object.assign(box, { pods: [{ name: "db-0", irreplaceable: "pet" }] });
  Object.assign(cluster, {
    drain: (...given: Parameters<typeof drain>) => drain(...given).finally(() => box.did.drain === 1 && hasNode && startPet()),
  });
  box.node.exists = hasNode;
  if (!hasNode) startPet();
  const run = await rig.say(order, { machine: "gpu-01", ...(order === "upgrade-requested" && { version: "v1.14.1" }) });
  await shows(rig, run, "Pets run on gpu-01");
  return { box, rig, run };
}

test.each([
  ["power-off-requested", "registers again", false],
  ["power-cycle", "is uncordoned", true],
  ["upgrade-requested", "is uncordoned", true],
])("%s drains a machine whose Node %s while the shutdown waits", async (order, _, hasNode) => {
  const { box, rig, run } = await askedBeforeShutdown(order, hasNode);
  Object.assign(box.node, { exists: true, unschedulable: false, cordonedBy: undefined });
  box.pods = [{ name: "web-1" }];
  const drains = box.did.drain;
  await rig.answer(run, true);
  expect([await rig.ended(run), box.did.drain - drains, box.node.unschedulable]).toEqual(["ok", 1, order === "power-off-requested"]);
  if (order !== "power-cycle") return;
  const [off, on] = (await rig.journal(run)).filter((entry) => entry.is === "intent" && entry.verb !== "cordon");
  expect((on?.at ?? 0) - (off?.at ?? 0)).toBeGreaterThan(60_000);
});

test("a Node that was uncordoned while the cluster was silent is drained, although only the guards hear the cluster again", async () => {
  const { box, rig, run } = await askedBeforeShutdown("power-off-requested", true);
  const { cluster } = rig.world.ports;
  const { node } = cluster;
  const silence = new DeviceError("LO_CLUSTER_UNREACHABLE", { target: "gpu-01", operation: "read node", effect: "none" }, "no answer");
  let isSilent = true;
  Object.assign(cluster, {
    node(...[name, signal]: Parameters<typeof node>) {
      // The act's observation has a signal, and the guards have none.
      if (!isSilent || !signal) return node(name, signal);
      isSilent = false;
      return Promise.reject(silence);
    },
  });
  Object.assign(box.node, { unschedulable: false, cordonedBy: undefined });
  box.pods = [{ name: "web-1" }];
  await rig.answer(run, true);
  expect([await rig.ended(run), isSilent, box.did.drain, box.power()]).toEqual(["ok", false, 2, "off"]);
});

test("a machine whose Node is uncordoned after every drain keeps running, and the order says why", async () => {
  const rig = await startRig({ machines: rack });
  const box = rig.world.machine("gpu-01");
  const { cluster } = rig.world.ports;
  const { drain } = cluster;
  const uncordon = () => Object.assign(box.node, { unschedulable: false, cordonedBy: undefined });
  Object.assign(cluster, { drain: (...given: Parameters<typeof drain>) => drain(...given).finally(uncordon) });
  const run = await rig.say("power-off-requested", { machine: "gpu-01" });
  await rig.ended(run);
  expect([(await rig.summary(run))?.reason, box.did.drain, box.power()]).toEqual([expect.stringContaining("uncordons its Node"), 3, "on"]);
});

/** The Node is uncordoned during the first drain. */
function uncordonOnce(world: FakeWorld): void {
  const box = world.machine(machine);
  const { cluster } = world.ports;
  const { drain } = cluster;
  const uncordon = () => box.did.drain === 1 && Object.assign(box.node, { unschedulable: false, cordonedBy: undefined });
  Object.assign(cluster, { drain: (...given: Parameters<typeof drain>) => drain(...given).finally(uncordon) });
}

tellEverywhere(
  { spec: powerCycle, where: "with a second drain", data: { machine }, prepare: uncordonOnce, ends: "on", looks: 0, off: 1, on: 1 },
  [["honest", "crash"]],
);

const osd = { name: "osd", owner: "Deployment/osd", risk: "pinned" as const };

test("a machine that ends no pods needs no second approval for its pinned pods", async () => {
  const rig = await startRig({ machines: rack });
  const box = rig.world.machine("gpu-01");
  box.pods = [{ name: "web", terminating: true }, osd];
  const run = await rig.say("power-off-requested", { machine: "gpu-01" });
  await shows(rig, run, "Stop them and continue?");
  box.pods[1] = { ...osd, terminating: true };
  await rig.answer(run, true);
  expect([await rig.ended(run), box.did.drain]).toEqual(["ok", 2]);
});

/** The instance manager's budget looks as if it only waited for the pinned pod's volume, but it never allows the eviction. */
function blockAfterPinnedPod(world: FakeWorld): void {
  const box = world.machine(machine);
  const { cluster } = world.ports;
  const { uncordon } = cluster;
  const pinned = { ...osd, volumes: ["pvc-1"] };
  const manager = { name: "manager", owner: "InstanceManager/manager", ofMachine: true, blockedBy: "policy" };
  box.pods = [pinned, manager];
  cluster.uncordon = async (...given) => {
    const whose = await uncordon(...given);
    if (whose === "ours") box.pods = [pinned, manager];
    return whose;
  };
}

test("an operator's cordon stays for the wait, and the request says which workloads are down", async () => {
  const rig = await startRig({ machines: rack });
  const box = rig.world.machine(machine);
  blockAfterPinnedPod(rig.world);
  box.node.unschedulable = true;
  await shows(rig, await rig.say("power-off-requested", { machine }), `Down until ${machine} is uncordoned: default/Deployment/osd.`);
  expect(box.did.uncordon).toBe(0);
});

tellEverywhere(
  {
    spec: powerOff,
    where: "with pinned pods that restart for a question",
    data: { machine },
    prepare: blockAfterPinnedPod,
    meanwhile: agreeing,
    verify: ({ world: { world } }, where) => expect(world.machine(machine).pods, where).toMatchObject([{ name: "manager" }]),
    ends: "off",
    looks: 0,
    off: 1,
    on: 0,
  },
  [["honest", "crash"]],
);

/** The pinned pod returns with each uncordon, and the storage gate never opens. */
function holdStorageAfterDrain(world: FakeWorld): void {
  const box = world.machine(machine);
  const { cluster } = world.ports;
  const { uncordon } = cluster;
  Object.assign(box, { pods: [osd], volumes: [] });
  Object.assign(world.storage, { hasGates: true, held: async () => ["an iSCSI session"] });
  world.ports.history.lastDrain = async () => ({ stopped: ["default/Deployment/osd"], verbsSince: [] });
  cluster.uncordon = async (...given) => {
    const whose = await uncordon(...given);
    if (whose === "ours") box.pods = [osd];
    return whose;
  };
}

tellEverywhere(
  {
    spec: powerOff,
    where: "with pinned pods that restart for a storage gate",
    data: { machine },
    prepare: holdStorageAfterDrain,
    meanwhile: agreeing,
    verify({ world: { world } }, where) {
      expect(world.machine(machine).pods, where).toEqual([]);
      expect(world.machine(machine).did.uncordon, where).toBeGreaterThan(0);
    },
    ends: "off",
    looks: 0,
    off: 1,
    on: 0,
  },
  [["honest", "crash"]],
);
