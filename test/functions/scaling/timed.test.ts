import { expect, onTestFinished, test } from "vitest";
import { createMemoryStore, runController } from "#events";
import { sentenceOf } from "#functions/operator/story.ts";
import { scalingController } from "#functions/scaling/controllers/controller.ts";
import { findInCapacity } from "#functions/scaling/controllers/problems.ts";
import scaleUp from "#functions/scaling/scale-up.ts";
import sleep from "#functions/scaling/sleep.ts";
import wake from "#functions/scaling/wake.ts";
import { traitsById } from "#functions/shared/rules/traits.ts";
import { createFakeTime, createFakeWorld } from "#functions/testing/mod.ts";
import { assemble } from "../assemble.ts";
import { operatorOf } from "./operator.ts";
import { alike, minutes, type Site, scaleOf, startAsleep } from "./site.ts";

const iso = (at: number) => new Date(at).toISOString();
const until = (site: Site, at: number) => site.clock.sleep(at - site.clock.now());
const serving = async (site: Site) =>
  [...(await site.ports.capacity.fleet()).members.values()].flatMap(({ name, state }) => (state === "serving" ? name : []));

/** Sends an order, and returns how its run has ended. */
async function order(site: Site, data: object, how?: Parameters<Site["say"]>[2]) {
  const run = await site.say("scale-up-requested", { machine: "gpu-1", ...data }, how);
  await site.ended(run);
  return (await site.lines(run)).at(-1);
}

test("machines with a measured boot serve at the time, hold no run before it, and sleep after the period", async () => {
  const site = await startAsleep({ machines: alike(3), policy: { coldStart: { pools: [], stagger: "45s" } } });
  const names = site.world.machines().map(({ name }) => name);
  for (const machine of names) await site.say("wake-requested", { machine });
  await site.clock.sleep(25 * minutes);
  const at = site.clock.now() + 20 * minutes;
  for (const machine of names) expect(await order(site, { machine, at: iso(at), for: "30m" })).toContain(`to be ready at ${iso(at)}`);
  await until(site, at - 10 * minutes);
  expect([site.on(), await site.worker.runs.open()]).toEqual([[], []]);
  await until(site, at);
  expect(await serving(site)).toEqual(names);
  await until(site, at + 29 * minutes);
  expect(await serving(site)).toEqual(names);
  await until(site, at + 40 * minutes);
  expect([site.on(), site.wakes(), (await site.ports.capacity.fleet()).demands.size]).toEqual([[], 6, 0]);
});

test("a machine whose boot was never measured starts at the time, also where only orders wake", async () => {
  const site = await startAsleep({ machines: alike(1), scale: { by: "orders" } });
  await site.ended(await site.say("sleep-requested", { machine: "gpu-1" }));
  const at = site.clock.now() + 10 * minutes + 17_000;
  expect(await order(site, { at: iso(at) })).toContain(`starts at ${iso(at)}, because its boot time has not been measured`);
  await until(site, at - 1000);
  expect(site.on()).toEqual([]);
  await until(site, at + 10_000);
  expect(site.on()).toEqual(["gpu-1"]);
});

test("a machine does not fall asleep just before its time", async () => {
  const site = await startAsleep({ machines: alike(1) });
  await site.ended(await site.say("wake-requested", { machine: "gpu-1" }));
  await order(site, { at: iso(site.clock.now() + 18 * minutes) });
  await site.clock.sleep(25 * minutes);
  expect([site.on(), site.wakes()]).toEqual([["gpu-1"], 1]);
});

test("a person cancels a wake, and a program without a token cannot", async () => {
  const site = await startAsleep({ machines: alike(1) });
  await order(site, { at: iso(site.clock.now() + 10 * minutes) });
  expect(await order(site, { cancel: true }, { origin: "external" })).toContain("has no timed wake");
  expect(await order(site, { cancel: true }, { actor: "bob" })).toContain("cancelled the timed wake");
  await site.clock.sleep(15 * minutes);
  expect(site.wakes()).toBe(0);
  expect(await order(site, { at: iso(site.clock.now() - 5 * minutes) }, { origin: "external" })).toContain("is in the past");
});

test("a person is told if a hold keeps the machine off, and it wakes for the rest of the period when that ends", async () => {
  const site = await startAsleep({ machines: alike(1) });
  const hold = { scope: "machine", name: "gpu-1" };
  await site.say("hold-requested", { ...hold, reason: "new fans" });
  const at = iso(site.clock.now() + 5 * minutes);
  expect(await order(site, { at })).toMatch(/Waking is currently blocked: .*new fans/);
  await site.clock.sleep(15 * minutes);
  expect([site.on(), await site.attention()]).toEqual([[], ["gpu-1 is not in service, although a timed wake is due"]]);
  await site.say("hold-released", hold);
  await site.clock.sleep(5 * minutes);
  expect([await serving(site), await site.attention()]).toEqual([["gpu-1"], []]);
});

test("a period that a hold has outlasted is listed until the machine wakes, and is no cause", async () => {
  const site = await startAsleep({ machines: alike(1) });
  const hold = { scope: "machine", name: "gpu-1" };
  await site.say("hold-requested", { ...hold, reason: "new fans" });
  await order(site, { at: iso(site.clock.now() + 5 * minutes), for: "10m" });
  await site.clock.sleep(20 * minutes);
  await site.say("hold-released", hold);
  await site.clock.sleep(5 * minutes);
  expect([site.on(), await site.attention()]).toEqual([[], ["gpu-1 is still asleep after a timed wake"]]);
  expect((await operatorOf(site).capacity({})).causes).toEqual([]);
  await site.ended(await site.say("wake-requested", { machine: "gpu-1" }));
  await site.clock.sleep(3 * minutes);
  expect(await site.attention()).toEqual([]);
});

test("the answer to an order is its result, without a headline about planning", async () => {
  const site = await startAsleep({ machines: alike(1) });
  const run = await site.say("scale-up-requested", { machine: "gpu-1", at: iso(site.clock.now() + 10 * minutes) });
  await site.ended(run);
  expect(sentenceOf(await site.summary(run), traitsById(site.runtime.specs))).toMatch(/^ordered: gpu-1 starts at/);
});

test.each([
  ["before the time", 5, 1],
  ["within the period", 25, 1],
  ["after the period", 45, 0],
])("after a restart %s, two workers wake the machine for what is left", async (_, downMinutes, wakes) => {
  const clock = createFakeTime({ turns: 0 }).clock();
  onTestFinished(() => clock.kill());
  const [store, world] = [createMemoryStore({ clock }), createFakeWorld(clock, { machines: alike(1) })];
  world.policy.scale = scaleOf();
  const start = async () => {
    const { ports, worker } = assemble({ functions: [scaleUp, sleep, wake], store, clock, world, stopFile: () => undefined });
    await worker.start();
    const stopScaler = runController(worker.runtime, await scalingController(worker.runtime, ports));
    return { worker, ports, stop: () => Promise.all([stopScaler?.(), worker.stop()]) };
  };
  const first = await start();
  await clock.sleep(15 * minutes);
  const at = clock.now() + 10 * minutes;
  const data = { machine: "gpu-1", at: iso(at), for: "30m" };
  await first.worker.accept({ type: "scale-up-requested", data, origin: "operator", actor: "alice", source: "test" });
  await clock.sleep(1000);
  await first.stop();
  await clock.sleep(downMinutes * minutes);

  const workers = [await start(), await start()];
  const { did, power } = world.machine("gpu-1");
  await clock.sleep(Math.max(0, at + 29 * minutes - clock.now()));
  expect(power()).toBe(wakes === 1 ? "on" : "off");
  await clock.sleep(10 * minutes);
  expect([power(), did.on]).toEqual(["off", wakes]);
  const { ports } = workers[0];
  const told = async () => findInCapacity(await ports.capacity.fleet(), ports).map(({ why }) => why);
  expect(await told()).toEqual(wakes === 1 ? [] : [expect.stringContaining(`gpu-1 should have been awake from ${iso(at)} until`)]);
  if (wakes === 0) await clock.sleep(25 * 60 * minutes);
  expect([await told(), (await ports.capacity.fleet()).demands.size, did.on]).toEqual([[], 0, wakes]);
  await Promise.all(workers.map(({ stop }) => stop()));
});
