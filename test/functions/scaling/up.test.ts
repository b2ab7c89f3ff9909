import { expect, test } from "vitest";
import { lastOf } from "../rig.ts";
import { alike, minutes, mixed, scaleOf, startAsleep, startSite } from "./site.ts";

const train = "default/Deployment/train";

test("a pending pod wakes the machine that fits best, whose Node comes back as it was; nobody is asked at trust ask", async () => {
  const site = await startSite({ machines: mixed.map((one) => ({ ...one, trust: "ask" })) });
  const { node } = site.world.machine("gpu-2");
  node.labels.team = "vision";
  await site.clock.sleep(20 * minutes);
  expect([site.on(), node.exists]).toEqual([[], false]);

  site.world.workloads.set("train", { replicas: 1, gpus: 2 });
  const run = await site.running("wake", "gpu-2");
  await site.clock.sleep(10_000);
  expect(node).toMatchObject({ exists: true, unschedulable: true, labels: { team: "vision" } });
  expect(await site.ended(run)).toBe("ok");
  expect(await lastOf(site, run)).toContain("it runs default/train-0");

  await site.clock.sleep(60 * minutes);
  expect(site.on()).toEqual(["gpu-2"]);
  site.world.workloads.set("train", { replicas: 0 });
  await site.clock.sleep(20 * minutes);
  expect([site.on(), site.wakes(), await site.attention(), await site.runtime.incidents.all()]).toEqual([[], 1, [], []]);
  expect(await site.ports.capacity.fleet()).toMatchObject({ demands: new Map(), wakes: {} });
});

test("a Node that is Ready stays cordoned until it offers its GPUs, and no longer", async () => {
  const site = await startAsleep({ machines: alike(1) });
  const machine = site.world.machine("gpu-1");
  machine.host.gpusMissing = 1;
  await site.say("wake-requested", { machine: "gpu-1" });
  await site.until("it is Ready", () => machine.up() && machine.isReady());
  await site.clock.sleep(20_100);
  expect(machine.node.unschedulable).toBe(true);
  machine.host.gpusMissing = 0;
  await site.clock.sleep(300);
  expect(machine.node.unschedulable).toBe(false);
});

test("a woken Node stays cordoned until Talos has finished booting", async () => {
  const site = await startAsleep({ machines: alike(1) });
  const machine = site.world.machine("gpu-1");
  const good = machine.system.configuration;
  machine.system.configuration += "unconfiguredExtension: nut-client\n";
  const run = await site.say("wake-requested", { machine: "gpu-1" });
  await site.clock.sleep(4 * minutes);
  expect([machine.isReady(), machine.node.unschedulable]).toEqual([true, true]);
  machine.system.configuration = good;
  expect([await site.ended(run), machine.node.unschedulable]).toEqual(["ok", false]);
});

test("wakes are staggered, do not count as a storm, and match what the pods need, however many planners run", async () => {
  const site = await startAsleep({ machines: alike(8) });
  site.world.workloads.set("train", { replicas: 5, gpus: 1 });
  for (let times = 0; times < 8; times += 1) {
    await Promise.all([1, 2, 3].map(() => site.say("scale-up-requested", {}, { origin: "external" })));
    await site.clock.sleep(1000);
  }
  await site.clock.sleep(8 * minutes);
  const starts = site.world
    .machines()
    .flatMap(({ writes }) => writes.map(({ at }) => at))
    .toSorted((a, b) => a - b);
  expect(starts.slice(1).map((at, index) => at - (starts[index] ?? 0) >= 9000)).toEqual([true, true, true, true]);
  expect([site.world.workloads.pending(), await site.attention()]).toEqual([[], []]);
});

test("machines that still wait for their turn sleep on if the pods are gone", async () => {
  const site = await startAsleep({ machines: alike(5) });
  site.world.workloads.set("train", { replicas: 5, gpus: 1 });
  await site.until("the first is on", () => site.wakes() === 1);
  site.world.workloads.set("train", { replicas: 2, gpus: 1 });
  await site.clock.sleep(8 * minutes);
  expect([site.wakes(), site.world.workloads.pending()]).toEqual([2, []]);
});

test("a pod that is pending only for a moment wakes nothing", async () => {
  const site = await startAsleep({ machines: mixed });
  site.world.workloads.set("train", { replicas: 1, gpus: 1 });
  await site.clock.sleep(1000);
  site.world.workloads.set("train", { replicas: 0 });
  await site.clock.sleep(5 * minutes);
  expect(site.wakes()).toBe(0);
});

test("pods wait for a machine that is being restarted", async () => {
  const site = await startAsleep({ machines: alike(2) });
  site.world.workloads.set("train", { replicas: 1, gpus: 1 });
  await site.clock.sleep(5 * minutes);
  expect(await site.ended(await site.say("power-cycle", { machine: "gpu-1" }))).toBe("ok");
  await site.clock.sleep(2 * minutes);
  expect([site.on(), site.world.workloads.pending()]).toEqual([["gpu-1"], []]);
});

test("a machine that lacks a GPU is quarantined and the next is woken; after two, a person is asked", async () => {
  const site = await startAsleep({ machines: alike(4) });
  for (const name of ["gpu-1", "gpu-2"]) site.world.machine(name).host.gpusMissing = 1;
  site.world.workloads.set("train", { replicas: 1, gpus: 1 });
  await site.clock.sleep(60 * minutes);
  expect(site.on()).toEqual(["gpu-1", "gpu-2"]);
  expect((await site.attention()).toSorted()).toEqual([
    `Lightsout stopped waking machines for ${train}`,
    expect.stringMatching(/gpu-1 is quarantined.*did not report its 1 GPUs/),
    expect.stringContaining("gpu-2 is quarantined"),
  ]);
  const failed = await site.journal((await site.runtime.ledger.of("gpu-1")).quarantine?.run ?? "");
  expect(failed.filter((entry) => entry.is === "done" && entry.timedOut)).toMatchObject([{ step: "GPUs allocatable" }]);
  await site.ended(await site.say("scale-up-requested", { cause: train }, { origin: "external" }));
  await site.clock.sleep(5 * minutes);
  expect(site.wakes()).toBe(2);
  await site.say("scale-up-requested", { cause: train });
  await site.clock.sleep(5 * minutes);
  expect([site.world.workloads.running("train"), await site.runtime.incidents.all()]).toEqual([["gpu-3"], []]);
});

test("a cause that a wake did not help wakes nothing again until its pods change", async () => {
  const site = await startAsleep({ machines: alike(3) });
  site.world.workloads.set("train", { replicas: 1, gpus: 1, neverSchedules: true });
  await site.clock.sleep(90 * minutes);
  expect([site.wakes(), site.on(), await site.attention()]).toEqual([1, [], [`Lightsout stopped waking machines for ${train}`]]);
  site.world.workloads.set("train", { replicas: 1, gpus: 1, cpu: 2 });
  await site.clock.sleep(5 * minutes);
  expect([site.wakes(), site.world.workloads.pending(), await site.attention()]).toEqual([2, [], []]);
});

test("after a machine that did not help, the next kind wakes, and comes first when the workload returns", async () => {
  const site = await startAsleep({ machines: mixed });
  const workload = { replicas: 1, gpus: 1, refusedOn: ["gpu-1"] };
  for (const wakes of [2, 3]) {
    site.world.workloads.set("train", workload);
    await site.clock.sleep(6 * minutes);
    expect([site.wakes(), site.world.workloads.running("train"), await site.attention()]).toEqual([wakes, ["gpu-2"], []]);
    site.world.workloads.set("train", { ...workload, replicas: 0 });
    await site.clock.sleep(15 * minutes);
  }
});

test("a pod that the scheduler refuses on an awake machine with room gets one wake", async () => {
  const site = await startAsleep({ machines: alike(3), scale: { min: 1 } });
  site.world.workloads.set("train", { replicas: 1, gpus: 1, neverSchedules: true });
  await site.clock.sleep(90 * minutes);
  expect([site.wakes(), site.on().length]).toEqual([1, 1]);
});

test.each([
  ["lost mains", { message: "AC lost", power: "ac-lost" }],
  ["was opened", { message: "Chassis intrusion", opened: true }],
] as const)("a sleeper that %s is not woken: a person is asked, and the next one serves", async (_, entry) => {
  const site = await startAsleep({ machines: alike(2) });
  const { bmc } = site.world.machine("gpu-1");
  bmc.log = [...bmc.log, { severity: "warning", ...entry }];
  site.world.workloads.set("train", { replicas: 1, gpus: 1 });
  await site.clock.sleep(5 * minutes);
  expect([site.on(), await site.attention()]).toEqual([["gpu-2"], [expect.stringContaining(entry.message)]]);

  // The pod is served meanwhile, but the answer holds for the next wake.
  await site.answer(await site.running("wake", "gpu-1"), true);
  await site.clock.sleep(minutes);
  expect(site.on()).toEqual(["gpu-2"]);
  site.world.workloads.set("train", { replicas: 2, gpus: 1 });
  await site.clock.sleep(5 * minutes);
  expect(site.world.workloads.pending()).toEqual([]);
});

test("what a person wants off, holds or has frozen is not woken", async () => {
  const site = await startAsleep({ machines: alike(3) });
  await site.ended(await site.say("power-off-requested", { machine: "gpu-1" }));
  await site.say("hold-requested", { scope: "machine", name: "gpu-2", reason: "fan" });
  await site.say("freeze-requested", { reason: "audit" });
  site.world.workloads.set("train", { replicas: 3, gpus: 1 });
  await site.clock.sleep(5 * minutes);
  expect(site.on()).toEqual([]);
  await site.say("freeze-released", {});
  for (const machine of ["gpu-1", "gpu-2"]) expect(await site.ended(await site.say("wake-requested", { machine }))).toBe("refused");
  await site.clock.sleep(5 * minutes);
  expect(site.on()).toEqual(["gpu-3"]);
});

test("power on restores a sleeper's Node, and the machine sleeps again when it is idle", async () => {
  const site = await startSite({ machines: alike(1) });
  const { node } = site.world.machine("gpu-1");
  node.taints.dedicated = "gpu:NoSchedule";
  await site.clock.sleep(20 * minutes);
  expect(await site.ended(await site.say("power-on-requested", { machine: "gpu-1" }))).toBe("ok");
  expect(node).toMatchObject({ unschedulable: false, taints: { dedicated: "gpu:NoSchedule" } });
  await site.clock.sleep(15 * minutes);
  expect([site.on(), await site.runtime.incidents.all()]).toEqual([[], []]);
});

test("a request for two more keeps them awake for its time", async () => {
  const site = await startAsleep({ machines: alike(4), scale: { min: 1 } });
  expect(await site.ended(await site.say("scale-up-requested", { pool: "workers", add: 2, for: "40m" }))).toBe("ok");
  await site.clock.sleep(35 * minutes);
  expect(site.on()).toHaveLength(3);
  await site.clock.sleep(10 * minutes);
  expect(site.on()).toHaveLength(1);
});

test("a request that cannot be met says why", async () => {
  const site = await startAsleep({ machines: alike(1) });
  await site.say("hold-requested", { scope: "machine", name: "gpu-1", reason: "fan" });
  const run = await site.say("scale-up-requested", { machine: "gpu-1" }, { origin: "external" });
  expect(await site.ended(run)).toBe("refused");
  expect(await lastOf(site, run)).toMatch(/only 0 of 1 are awake: gpu-1 .*fan/);
});

test("a higher minimum wakes machines, and a pool that no longer scales wakes all", async () => {
  const site = await startAsleep({ machines: alike(3) });
  site.world.policy.scale = scaleOf({ min: 2 });
  await site.clock.sleep(30 * minutes);
  expect([site.on().length, site.wakes()]).toEqual([2, 2]);
  site.world.policy.scale = new Map();
  await site.clock.sleep(5 * minutes);
  expect(site.on()).toHaveLength(3);
});

test("a long sleeper is aired for an hour, but not in quiet hours", async () => {
  const site = await startAsleep({ machines: alike(1), scale: { airing: "1h" } });
  const until = site.clock.now() + 90 * minutes;
  site.world.policy.quietUntil = (now) => (now < until ? until : undefined);
  await site.clock.sleep(85 * minutes);
  expect(site.wakes()).toBe(0);
  await site.clock.sleep(60 * minutes);
  expect(site.on()).toEqual(["gpu-1"]);
  await site.clock.sleep(20 * minutes);
  expect([site.on(), site.wakes()]).toEqual([[], 1]);
});

test("a person's wake does not wait for the turns of planned ones", async () => {
  const site = await startAsleep({ machines: alike(6) });
  site.world.workloads.set("train", { replicas: 5, gpus: 1 });
  await site.until("the first is on", () => site.wakes() === 1);
  await site.say("wake-requested", { machine: "gpu-6" });
  await site.clock.sleep(15_000);
  expect(site.on()).toContain("gpu-6");
});
