import { expect, test } from "vitest";
import { scalingController } from "#functions/scaling/controllers/controller.ts";
import { createPlanner } from "#functions/scaling/planner/planner.ts";
import { planWakes } from "#functions/scaling/planner/up.ts";
import { createScaleRecords } from "#functions/shared/records/scaling.ts";
import { podsOf, shapeOf } from "../shapes.ts";
import { alike, minutes, startAsleep, startSite } from "./site.ts";

const machine = "gpu-1";

test("a sleep that is refused again and again is tried less often, and a person is told until it succeeds", async () => {
  const site = await startSite({ machines: alike(1) });
  site.world.machine(machine).volumes = ["pvc-1"];
  await site.clock.sleep(120 * minutes);
  expect([(await site.runsOf(machine)).length, await site.attention()]).toEqual([4, ["gpu-1 is idle, but cannot be put to sleep"]]);
  site.world.machine(machine).volumes = [];
  await site.say("sleep-requested", { machine });
  await site.clock.sleep(3 * minutes);
  expect([site.on(), await site.attention()]).toEqual([[], []]);
});

test.each(["hold", "watts"])("a person is told of pods whose sleeper is not woken because of %s", async (why) => {
  const site = await startAsleep({ machines: [{ name: machine, gpus: 1, watts: 500 }] });
  if (why === "hold") await site.say("hold-requested", { scope: "machine", name: machine, reason: "fan" });
  else site.world.policy.watts = { limit: 100 };
  site.world.workloads.set("too-large", { replicas: 1, gpus: 2 });
  await site.clock.sleep(12 * minutes);
  expect(await site.attention()).toEqual([]);
  site.world.workloads.set("train", { replicas: 1, gpus: 1 });
  await site.clock.sleep(12 * minutes);
  expect(await site.attention()).toEqual(["Pods are waiting for a sleeping machine that Lightsout is not allowed to wake"]);
});

test.each([
  ["updates its firmware", { activity: { firmwareUpdate: true, raw: "updating" } }],
  ["has just gone silent", { silent: true }],
  ["belongs to another machine", { identity: { serial: "other", uuid: "4c4c4544-0033-4a10-8051-c7c04f5a32ff" } }],
])("pods do not wait for a sleeper whose BMC %s", async (_, fault) => {
  const site = await startAsleep({ machines: alike(2) });
  Object.assign(site.world.machine(machine).bmc, fault);
  site.world.workloads.set("train", { replicas: 1, gpus: 1 });
  await site.clock.sleep(5 * minutes);
  expect([site.world.workloads.pending(), site.wakes()]).toEqual([[], 1]);
});

test.each(["held", "silent"])("pods do not wait for a sleeper that is %s after it was chosen", async (what) => {
  const site = await startAsleep({ machines: alike(3) });
  site.world.workloads.set("train", { replicas: 2, gpus: 1 });
  await site.until("the first is on", () => site.wakes() === 1);
  if (what === "held") await site.say("hold-requested", { scope: "machine", name: "gpu-2", reason: "fan" });
  else site.world.machine("gpu-2").bmc.silent = true;
  await site.clock.sleep(6 * minutes);
  expect(site.world.workloads.running("train")).toEqual([machine, "gpu-3"]);
});

test("a wake that waits behind the recovery of its machine does not stand for the pool's minimum", async () => {
  const site = await startAsleep({ machines: alike(6), scale: { min: 3 } });
  const hung = site.on();
  for (const name of hung) site.world.machine(name).hang();
  const recovery = await site.running("node-lost", hung[0]);
  await site.until("a storm holds it back", async () => (await site.summary(recovery))?.guard === "storm");
  await site.say("wake-requested", { machine: hung[0] });
  await site.clock.sleep(40 * minutes);
  expect(site.on().filter((name) => !hung.includes(name))).toHaveLength(3);
});

test("when most pods are gone, the rest get the next turns and not the last ones", async () => {
  const site = await startAsleep({ machines: alike(12) });
  site.world.workloads.set("train", { replicas: 12, gpus: 1 });
  await site.until("the first is on", () => site.wakes() === 1);
  site.world.workloads.set("train", { replicas: 2, gpus: 1 });
  await site.clock.sleep(70_000);
  expect(site.world.workloads.pending()).toEqual([]);
  await site.clock.sleep(3 * minutes);
  expect(site.wakes()).toBe(2);
});

test("an outage of the API during a wake is not learned as boot time", async () => {
  const site = await startAsleep({ machines: alike(1) });
  const run = await site.say("wake-requested", { machine });
  await site.until("it is on", () => site.wakes() === 1);
  site.world.api.reachable = false;
  await site.clock.sleep(30 * minutes);
  site.world.api.reachable = true;
  expect(await site.ended(run)).toBe("ok");
  await site.clock.sleep(15 * minutes);
  expect(site.on()).toEqual([]);
});

test("a person's sleep ends the time for which the machine was kept awake", async () => {
  const site = await startAsleep({ machines: alike(1) });
  await site.ended(await site.say("wake-requested", { machine, for: "7d" }));
  for (const type of ["sleep-requested", "wake-requested"]) expect(await site.ended(await site.say(type, { machine }))).toBe("ok");
  await site.clock.sleep(15 * minutes);
  expect(site.on()).toEqual([]);
});

test("a machine that hangs while it falls asleep is recovered", async () => {
  const site = await startSite({ machines: alike(1) });
  const box = site.world.machine(machine);
  box.volumes = ["pvc-1"];
  await site.until("it is cordoned", () => box.node.unschedulable);
  box.hang();
  box.volumes = [];
  site.world.workloads.set("train", { replicas: 1, gpus: 2 });
  await site.clock.sleep(9 * minutes);
  expect([box.isReady(), box.node.unschedulable, await site.attention()]).toEqual([true, false, []]);
});

test("a machine whose BMC goes silent while it falls asleep takes pods again", async () => {
  const site = await startSite({ machines: alike(1) });
  const box = site.world.machine(machine);
  box.volumes = ["pvc-1"];
  await site.until("it is cordoned", () => box.node.unschedulable);
  box.bmc.silent = true;
  box.volumes = [];
  await site.clock.sleep(5 * minutes);
  site.world.workloads.set("train", { replicas: 1, gpus: 1 });
  await site.clock.sleep(3 * minutes);
  expect(site.world.workloads.pending()).toEqual([]);
});

test("without scale:, the scaler starts for a Node that is still to be restored, unless its machine was removed", async () => {
  const site = await startAsleep({ machines: alike(1) });
  const starts = async (isKnown: boolean) => {
    const { inventory, policy } = site.ports;
    const ports = { ...site.ports, policy: { ...policy, scale: new Map() }, inventory: { ...inventory, has: () => isKnown } };
    return (await scalingController(site.runtime, ports)) !== undefined;
  };
  const ifRemoved = await starts(false);
  await site.ended(await site.say("power-off-requested", { machine }));
  expect([ifRemoved, await starts(true)]).toEqual([false, true]);
});

test("the wakes for thousands of bare pods fit into one message of NATS", async () => {
  const site = await startAsleep({ machines: alike(12) });
  const pending = podsOf("bare", 1300, shapeOf({ cpu: 0.1 })).map((pod) => ({ ...pod, workload: pod.name.padEnd(1000, "x") }));
  const demands = new Map(pending.map(({ workload: cause }) => [cause, { cause, since: 0 }]));
  const { wakes } = planWakes({ ...(await site.ports.capacity.fleet()), demands }, { pending, nodes: new Map() }, site.ports);
  expect([wakes.length > 0, JSON.stringify(wakes).length < 2 ** 20]).toEqual([true, true]);
});

test("a sleeper whose pool is renamed sleeps on, and wakes for a pod", async () => {
  const site = await startAsleep({ machines: alike(2) });
  for (const { facts } of site.world.machines()) Object.assign(facts, { pool: "renamed" });
  site.world.policy.scale = new Map(site.world.policy.scale.values().map((scale) => ["renamed", scale]));
  site.world.workloads.set("train", { replicas: 1, gpus: 1 });
  await site.clock.sleep(5 * minutes);
  expect([site.on(), site.world.workloads.pending()]).toEqual([[machine], []]);
});

test("a machine whose BMC goes silent just before its shutdown serves again", async () => {
  const site = await startSite({ machines: alike(1) });
  const box = site.world.machine(machine);
  const { capacity } = site.ports;
  const { fallAsleep } = capacity;
  capacity.fallAsleep = async (...given) => {
    await fallAsleep(...given);
    box.bmc.silent = true;
  };
  await site.until("it is written asleep", () => box.bmc.silent);
  await site.clock.sleep(5 * minutes);
  expect(box.node.unschedulable).toBe(false);
  const { entry, learned } = await capacity.of(machine);
  expect([entry.asleep, entry.quarantine, learned.sleep]).toEqual([undefined, undefined, undefined]);
  expect(learned.backoff?.why).toContain("did not respond before the shutdown");
  expect(site.on()).toEqual([machine]);
});

test("requests that wait share one reading of the fleet", async () => {
  const site = await startAsleep({ machines: alike(1) });
  const { capacity } = site.ports;
  const causes = ["a", "b", "c"].map((name) => `request:workers:${name}`);
  for (const cause of causes) await capacity.request(cause, cause, { pool: "workers", to: 1, forMs: 60 * minutes });
  await site.running("wake", machine);
  let readings = 0;
  const stopFile = () => {
    readings += 1;
    return undefined;
  };
  const sources = { runtime: site.runtime, ports: site.ports, stopFile };
  const planner = createPlanner(sources, createScaleRecords(site.runtime.store));
  for (const cause of causes) expect(await planner.outcomeOf(cause)).toBeUndefined();
  expect(readings).toBe(1);
  await site.clock.sleep(5 * minutes);
  for (const cause of causes) expect(await planner.outcomeOf(cause)).toMatchObject({ isMet: true });
});
