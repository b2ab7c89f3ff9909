import { expect, test } from "vitest";
import { failures, measureFailover } from "./failover.ts";
import { inNoTime, operatorOf } from "./operator.ts";
import { alike, minutes, startSite } from "./site.ts";

/** One pod runs on each of the first `replicas` machines, and the others sleep. A hung machine is cut after 30 minutes. */
async function startServing({ replicas = 1, ...options } = {}) {
  const site = await startSite({ machines: alike(3), patience: "30m", scale: { idle: "3m" }, ...options });
  site.world.workloads.set("serve", { replicas, gpus: 1 });
  await site.clock.sleep(6 * minutes);
  expect(site.on().filter((name) => name.startsWith("gpu"))).toHaveLength(replicas);
  return { ...site, box: site.world.machine("gpu-1"), pass: (count: number) => site.clock.sleep(count * minutes) };
}

test.each(Object.entries(failures))("after a %s, the pod runs within the spare's boot and 90 s", async (_, fail) => {
  expect((await measureFailover(4 * minutes, fail, true)).runsMs).toBeLessThan(4 * minutes + 90_000);
});

test("one spare waits through a long grace period, takes the pod, and the recovered machine sleeps", async () => {
  const site = await startServing();
  site.box.hang();
  await site.pass(20);
  expect([site.on(), site.wakes()]).toEqual([["gpu-1", "gpu-2"], 1]);
  expect(await site.stays("gpu-2")).toBe("it has the room for default/serve-0, whose Node gpu-1 is not responding");
  expect((await inNoTime(site, operatorOf(site).whyPod("default/serve-0"))).answer).toMatch(/bound to gpu-1.*gpu-2 is awake and has room/);
  await site.until("the pod is freed", () => site.box.pods.length === 0);
  await site.pass(0.25);
  expect(site.world.workloads.running("serve")).toEqual(["gpu-2"]);
  await site.pass(8);
  expect([site.on(), await site.attention()]).toEqual([["gpu-2"], []]);
});

test("the spare sleeps again if the machine restarts by itself", async () => {
  const site = await startServing();
  site.box.panic(2 * minutes);
  await site.pass(12);
  expect([site.on(), site.world.machine("gpu-2").did.on, site.world.workloads.running("serve")]).toEqual([["gpu-1"], 1, ["gpu-1"]]);
});

test("a lost machine does not count for its pool's minimum", async () => {
  const site = await startSite({ machines: alike(2), patience: "30m", scale: { min: 1, idle: "3m" } });
  await site.clock.sleep(6 * minutes);
  site.world.machine(site.on()[0]).hang();
  await site.clock.sleep(2 * minutes);
  expect(site.on()).toHaveLength(2);
});

test("a machine under repair does not count for its pool's minimum", async () => {
  const machines = alike(2).map((one) => ({ ...one, gpus: 2, repair: "power-cycle" }));
  const site = await startSite({ machines, scale: { min: 1, idle: "3m" } });
  await site.clock.sleep(6 * minutes);
  const [name] = site.on();
  const box = site.world.machine(name);
  box.sickness.begin("missing-gpus", { count: 1 });
  await site.until("the repair cordons it", () => box.node.unschedulable);
  await site.clock.sleep(20_000);
  const member = (await site.ports.capacity.fleet()).members.get(name);
  expect([member?.run?.function, member?.state, site.wakes()]).toEqual([expect.stringContaining("repair"), "returning", 1]);
});

test("no spare wakes for pods that fit on an awake machine, or that get no successor", async () => {
  const site = await startServing({ replicas: 2 });
  site.world.machine("gpu-2").pods.push({ name: "keeps-it-awake" });
  site.world.workloads.set("serve", { replicas: 1, gpus: 1 });
  site.box.hang();
  await site.pass(5);
  expect(site.wakes()).toBe(0);

  const alone = await startServing();
  Object.assign(alone.box.pods[0], { toleratesOutOfService: true });
  alone.box.hang();
  await alone.pass(5);
  expect(alone.wakes()).toBe(0);
});

test("no spare wakes during a mass failure, also while only its first Node is Unknown", async () => {
  const site = await startServing({ replicas: 2, machines: [...alike(3), { name: "renews-its-lease", pool: "other" }] });
  site.box.hang();
  await site.pass(1 / 6);
  site.world.machine("gpu-2").hang();
  await site.pass(10);
  expect(site.wakes()).toBe(0);
});

test("no spare wakes for a machine on hold", async () => {
  const site = await startServing();
  site.box.node.hold = { reason: "new fans" };
  await site.pass(0.5);
  site.box.hang();
  await site.pass(5);
  expect(site.wakes()).toBe(0);
});

test("a spare does not take the watts of a machine whose recovery has cut its power", async () => {
  const machines = alike(2).map((one) => ({ ...one, watts: 900, offFor: "3m" }));
  const site = await startServing({ machines, patience: "70s", policy: { watts: { limit: 1000 } } });
  site.box.hang();
  await site.pass(10);
  expect([site.on(), site.world.machine("gpu-2").did.on, site.world.workloads.running("serve")]).toEqual([["gpu-1"], 0, ["gpu-1"]]);
});
