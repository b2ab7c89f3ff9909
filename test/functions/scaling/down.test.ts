import { expect, test } from "vitest";
import { createStorage } from "#adapters/storage/mod.ts";
import { lastOf, shows } from "../rig.ts";
import { operatorOf } from "./operator.ts";
import { alike, minutes, type Site, startAsleep, startSite } from "./site.ts";

test("a machine sleeps after ten idle minutes, or after three boots if that is longer", async () => {
  const site = await startSite({ machines: ["quick", { name: "slow", bootTime: "8m" }] });
  const after = async (count: number) => site.clock.sleep(count * minutes).then(site.on);
  expect([await after(9), await after(14), await after(4)]).toEqual([["quick", "slow"], ["slow"], []]);
  expect(await site.runtime.ledger.of("slow")).toMatchObject({ want: "off", asleep: true });
  expect(site.world.machine("slow").did).toMatchObject({ shutdown: 1 });
});

test("with node: keep, the Node stays, and its machine is not lost", async () => {
  const site = await startAsleep({ machines: alike(3), scale: { node: "keep" } });
  expect([site.on(), site.world.machine("gpu-1").node.exists]).toEqual([[], true]);
  site.world.workloads.set("train", { replicas: 1, gpus: 1 });
  await site.clock.sleep(20 * minutes);
  expect([site.world.workloads.running("train"), await site.attention(), await site.runtime.incidents.all()]).toEqual([["gpu-1"], [], []]);
});

test("control planes, storage nodes, pets and machines without a drill never sleep, also on request", async () => {
  const site = await startSite({
    drills: true,
    machines: [{ name: "cp", role: "control-plane" }, "osd", { name: "pet", pet: true }, "new", "drilled"],
  });
  site.world.storage.holders.set("osd", "it runs Ceph OSD 3");
  await site.answer(await site.say("drill-requested", { machine: "drilled" }), true);
  await site.clock.sleep(30 * minutes);
  const reasons = { cp: "a control plane", osd: "Ceph OSD 3", pet: "a pet", new: "lightsout drill new" };
  for (const [machine, reason] of Object.entries(reasons)) {
    expect(await site.stays(machine)).toContain(reason);
    const run = await site.say("sleep-requested", { machine });
    await site.ended(run);
    expect(await lastOf(site, run)).toContain(reason);
  }
  expect(site.on()).toEqual(Object.keys(reasons));
});

test("a machine that may store replicas of unchecked storage sleeps only on request", async () => {
  const site = await startSite({ machines: alike(2) });
  const objects = {
    "/api/v1/persistentvolumes": [{ spec: { csi: { driver: "io.openebs.csi-mayastor" } } }],
    "/api/v1/nodes": [{ metadata: { name: "gpu-1", labels: { "openebs.io/engine": "mayastor" } } }],
  };
  Object.assign(site.ports.storage, createStorage({ kind: "auto", clock: site.clock, readObjects: async (path) => objects[path] }));
  await site.clock.sleep(30 * minutes);
  expect(site.on()).toEqual(["gpu-1"]);
  expect(await site.stays("gpu-1")).toContain("Mayastor");
  expect(await site.ended(await site.say("sleep-requested", { machine: "gpu-1" }))).toBe("ok");
});

test("a machine that is on but not a Ready Node, or that somebody has cordoned, stays on", async () => {
  const site = await startSite({ machines: alike(2) });
  site.world.machine("gpu-1").host.sick = "KubeletNotReady";
  site.world.machine("gpu-2").node.unschedulable = true;
  await site.clock.sleep(30 * minutes);
  for (const machine of site.on()) expect(await site.ended(await site.say("sleep-requested", { machine }))).toBe("refused");
  expect(site.on()).toHaveLength(2);
});

test("sleeps that begin at the same moment leave the pool its minimum", async () => {
  const site = await startSite({ machines: alike(6), scale: { min: 2 } });
  await site.clock.sleep(minutes);
  const runs = await Promise.all(site.on().map((machine) => site.say("sleep-requested", { machine })));
  expect((await Promise.all(runs.map(site.ended))).toSorted()).toEqual(["ok", "ok", "ok", "ok", "refused", "refused"]);
  expect([site.on().length, site.wakes()]).toEqual([2, 0]);
});

/** Stops the sleep of gpu-1 at its storage gate. */
async function atTheGate(site: Site): Promise<string> {
  site.world.machine("gpu-1").volumes = ["pvc-1"];
  const run = await site.running("sleep", "gpu-1");
  await site.clock.sleep(30_000);
  expect(site.world.machine("gpu-1").node.unschedulable).toBe(true);
  return run;
}

async function expectAwake(site: Site) {
  const { did, node } = site.world.machine("gpu-1");
  expect([did.shutdown, node.unschedulable, await site.attention()]).toEqual([0, false, []]);
  const { entry, learned } = await site.ports.capacity.of("gpu-1");
  expect(entry.asleep ?? entry.quarantine ?? entry.left ?? learned.sleep).toBeUndefined();
}

test("a volume that stays attached keeps the machine awake", async () => {
  const site = await startSite({ machines: alike(1) });
  expect(await site.ended(await atTheGate(site))).toBe("refused");
  await site.clock.sleep(minutes);
  await expectAwake(site);
  expect(await site.stays("gpu-1")).toContain("pvc-1");
});

test("a pod that comes while a machine falls asleep gets that machine, and no other is woken", async () => {
  const site = await startSite({ machines: alike(2) });
  await atTheGate(site);
  await site.clock.sleep(minutes);
  site.world.workloads.set("train", { replicas: 1, gpus: 1 });
  await site.clock.sleep(30_000);
  expect([site.world.workloads.running("train"), site.wakes()]).toEqual([["gpu-1"], 0]);
  await expectAwake(site);
});

test("a pod that is bound to the cordoned Node ends the sleep right before the shutdown, and the machine is no longer recorded as asleep", async () => {
  const site = await startSite({ machines: alike(1) });
  const run = await atTheGate(site);
  Object.assign(site.world.machine("gpu-1"), { volumes: [], pods: [{ name: "debug" }] });
  expect(await site.ended(run)).toBe("refused");
  expect((await site.lines(run)).join("\n")).toMatch(/write asleep[\s\S]*it runs default\/debug/);
  await expectAwake(site);
});

test("with drain, a machine sleeps whose pods have room elsewhere, but not one with a pod that cannot move", async () => {
  const site = await startSite({ machines: alike(3), scale: { drain: true } });
  const { workloads } = site.world;
  for (const [index, name] of ["a", "b", "c"].entries()) {
    for (const [other, { node }] of site.world.machines().entries()) node.unschedulable = other !== index;
    workloads.set(name, { replicas: 1, unmovable: name === "c" });
    await site.clock.sleep(5000);
  }
  for (const { node } of site.world.machines()) node.unschedulable = false;
  await site.clock.sleep(40 * minutes);
  expect([site.on(), site.wakes(), workloads.pending()]).toEqual([["gpu-3"], 0, []]);
});

test.each([
  [{}, 6],
  [{ wakesPerDay: 7 }, 7],
])("with %j, a machine that one cause has woken %i times in a day stays awake, and says so", async (scale, most) => {
  const site = await startAsleep({ machines: alike(1), scale });
  for (let times = 0; times < 8; times += 1) {
    site.world.workloads.set("cron", { replicas: 1 });
    await site.clock.sleep(3 * minutes);
    site.world.workloads.set("cron", { replicas: 0 });
    await site.clock.sleep(15 * minutes);
  }
  expect([site.wakes(), await site.stays("gpu-1")]).toEqual([
    most,
    `default/Deployment/cron woke it ${most} times in a day (scale.wakesPerDay is ${most})`,
  ]);
  expect(await site.attention()).toEqual([expect.stringContaining("gpu-1 is kept awake for a day")]);
});

test("at trust observe nothing is done, and the time that the machine would have slept is kept", async () => {
  const site = await startAsleep({ machines: [{ name: "gpu-1", trust: "observe" }], drills: true });
  site.world.workloads.set("train", { replicas: 1 });
  for (const replicas of [2, 3]) {
    await site.clock.sleep(40_000);
    site.world.workloads.set("train", { replicas });
  }
  await site.clock.sleep(minutes);
  const [span] = (await site.ports.capacity.of("gpu-1")).learned.wouldSleep ?? [];
  expect(Math.round(((span?.to ?? 0) - (span?.from ?? 0)) / minutes)).toBe(10);
  expect(span?.waits).toEqual([
    { pod: "default/train-0", waitMs: 60_000 },
    { pod: "default/train-1", waitMs: expect.closeTo(20_000, -4) },
  ]);
  expect(await site.runsOf("gpu-1")).toEqual([]);
});

test("time in which Lightsout could not watch does not count as idle time", async () => {
  const site = await startSite({ machines: alike(1) });
  await site.clock.sleep(minutes);
  site.world.api.reachable = false;
  await site.clock.sleep(20 * minutes);
  site.world.api.reachable = true;
  await site.clock.sleep(9 * minutes);
  expect(site.on()).toEqual(["gpu-1"]);
});

test("a pod that is still being deleted keeps its machine awake, although its containers have ended", async () => {
  const site = await startSite({ machines: alike(2), scale: { node: "keep" } });
  const box = site.world.machine("gpu-1");
  box.pods = [{ name: "db-0", owner: "StatefulSet/db", terminating: true }];
  const run = await site.say("sleep-requested", { machine: "gpu-1" });
  await site.ended(run);
  expect([await lastOf(site, run), box.power()]).toEqual([expect.stringContaining("it runs default/db-0"), "on"]);
});

test("a poweroff soon after a wake is not taken for the sleep", async () => {
  const site = await startSite({ machines: alike(6).map((one) => ({ ...one, patience: "30s" as const })), scale: { idle: "24h" } });
  const box = site.world.machine("gpu-1");
  box.host.gpusLateMs = 12_000;
  await site.clock.sleep(minutes);
  for (const order of ["sleep-requested", "wake-requested"])
    expect(await site.ended(await site.say(order, { machine: "gpu-1" }))).toBe("ok");
  await site.clock.sleep(minutes);
  box.shutDown();
  await shows(site, await site.running("node-lost", "gpu-1"), "somebody may be working on it");
  expect(box.power()).toBe("off");
});

test.each([0, 3000, 6000])("a machine that sleeps right after a wake is remembered with its GPUs (%i)", async (laterMs) => {
  const site = await startSite({ machines: alike(1), scale: { idle: "24h" } });
  site.world.api.watchMs = 10_000;
  site.world.machine("gpu-1").host.gpusLateMs = 12_000;
  const remembered = async () => (await site.ports.capacity.of("gpu-1")).learned.template.allocatable["nvidia.com/gpu"];
  await site.clock.sleep(10 * minutes + laterMs);
  const had = await remembered();
  for (const order of ["sleep-requested", "wake-requested", "sleep-requested"])
    expect(await site.ended(await site.say(order, { machine: "gpu-1" }))).toBe("ok");
  expect([had > 0, await remembered()]).toEqual([true, had]);
});

test("a machine that sleeps before the watch shows what its wake has restored is remembered with its labels and taints", async () => {
  const site = await startSite({ machines: alike(1), scale: { idle: "24h" } });
  const box = site.world.machine("gpu-1");
  box.node.labels.accelerator = "gpu";
  box.node.taints.dedicated = "ml:NoSchedule";
  await site.clock.sleep(10 * minutes);
  const remembered = async () => (await site.ports.capacity.of("gpu-1")).learned.template;
  const had = await remembered();
  expect(await site.ended(await site.say("sleep-requested", { machine: "gpu-1" }))).toBe("ok");
  expect(await site.ended(await site.say("wake-requested", { machine: "gpu-1" }))).toBe("ok");
  const { scheduling } = site.world.ports;
  const load = scheduling.seen();
  const node = load.nodes.get("gpu-1");
  const asRegistered = { ...node, ready: true, template: { ...had, labels: {}, taints: [] } };
  scheduling.seen = () => ({ ...load, nodes: new Map([["gpu-1", asRegistered]]) });
  expect(await site.ended(await site.say("sleep-requested", { machine: "gpu-1" }))).toBe("ok");
  expect([had.labels.accelerator, had.taints.length, await remembered()]).toEqual(["gpu", 1, had]);
});

const instanceManager = { name: "instance-manager-1", namespace: "longhorn-system", owner: "InstanceManager/im-1", ofMachine: true };
const staysOf = async (site, machine) => (await site.ports.capacity.of(machine)).learned.stays;

test("a machine's own pod keeps it awake only if its budget refuses, and the pod that keeps a machine awake is named", async () => {
  const site = await startSite({ machines: alike(3) });
  const [one, two, three] = ["gpu-1", "gpu-2", "gpu-3"].map(site.world.machine);
  one.pods = [instanceManager];
  two.pods = [{ ...instanceManager, blockedBy: "im-1" }];
  three.pods = [instanceManager, { name: "web-1" }];
  await site.clock.sleep(16 * minutes);
  expect([one, two, three].map((box) => box.power())).toEqual(["off", "on", "on"]);
  expect(two.node.unschedulable).toBe(false);
  expect(await staysOf(site, "gpu-2")).toContain("instance-manager-1: the PodDisruptionBudget longhorn-system/im-1 protects");
  expect(await staysOf(site, "gpu-3")).toBe("it runs default/web-1. To move such pods to other machines, set scale.consolidate");
});

test("the Node of a sleeper is kept if the storage would forget a setting with it", async () => {
  const site = await startSite({ machines: alike(2) });
  site.world.ports.storage.lostWithNode = async (node) => (node === "gpu-1" ? "Longhorn would forget it" : undefined);
  await site.clock.sleep(3 * 60 * minutes);
  const boxes = ["gpu-1", "gpu-2"].map(site.world.machine);
  expect(boxes.map((box) => `${box.power()} ${box.node.exists}`)).toEqual(["off true", "off false"]);
  expect((await site.worker.runs.since(0, "gpu-1")).map(({ reason }) => reason)).toEqual([expect.stringContaining("its Node is kept")]);
});

test("why names the pod that keeps a machine awake now, and not the job that woke it", async () => {
  const site = await startSite({ machines: alike(1) });
  const box = site.world.machine("gpu-1");
  const why = async () => (await operatorOf(site).why("gpu-1")).answer;
  await site.until("it sleeps", () => !box.node.exists);
  site.world.workloads.set("job", { replicas: 1, gpus: 1 });
  await site.pass(5);
  box.pods.push({ name: "coredns-1", namespace: "kube-system", owner: "Deployment/coredns" });
  site.world.workloads.set("job", { replicas: 0 });
  await site.pass(15);
  expect(await why()).toMatch(/It stays awake: it runs kube-system\/coredns-1\. .* set scale\.consolidate$/);
  expect(await why()).not.toContain("job-0");
  box.pods = [];
  await site.pass(2);
  expect(await why()).toMatch(/It is not needed, and goes to sleep in /);
});
