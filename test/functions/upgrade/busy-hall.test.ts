import { describe, expect, test } from "vitest";
import powerCycle from "#functions/power/power-cycle.ts";
import nodeLost from "#functions/recovery/node-lost.ts";
import rollout from "#functions/upgrade/rollout.ts";
import upgrade from "#functions/upgrade/upgrade.ts";
import { lastOf, startRig } from "../rig.ts";
import { startConfigSite } from "./config-site.ts";

const hours = 3_600_000;
const version = "v1.14.0";

/** Workers `w-1` and so on. `jobHours` says how long the Job of each runs; 0 means no Job. */
async function busySite(jobHours: number[], settings = {}, options = {}) {
  const rig = await startRig({
    machines: jobHours.map((_, index) => `w-${index + 1}`),
    functions: [rollout, upgrade, nodeLost],
    policy: { hasQuiet: true, upgrade: { soak: "1m", within: "20m", waitForJobs: "8h", ...settings } },
    ...options,
  });
  const { clock, world } = rig;
  const box = (number: number) => world.machine(`w-${number}`);
  const evicted: string[] = [];
  const drained: string[] = [];
  const { drain } = world.ports.cluster;
  world.ports.cluster.drain = (machine, ...rest) => {
    drained.push(machine);
    if (world.machine(machine).pods.some(({ owner }) => owner?.startsWith("Job/"))) evicted.push(machine);
    return drain(machine, ...rest);
  };
  const runJob = async (number: number, length: number) => {
    const pod = { name: `train-${number}`, owner: `Job/train-${number}`, ...(number % 2 === 0 && { risk: "gpu" }) };
    box(number).pods.push(pod);
    await clock.sleep(length * hours);
    box(number).pods = box(number).pods.filter((one) => one !== pod);
  };
  for (const [index, length] of jobHours.entries()) if (length > 0) void runJob(index + 1, length);
  const rollOut = async (data = {}) => {
    const run = await rig.say("rollout-requested", { version, ...data });
    await rig.answer(run, true);
    return run;
  };
  const names = (matches) => world.machines().flatMap((one) => (matches(one) ? one.name : []));
  const cordoned = () => names(({ node }) => node.unschedulable);
  const upgraded = () => names(({ did }) => did.upgrade === 1);
  const hold = (name: string) => rig.say("hold-requested", { scope: "machine", name, reason: "mainboard" });
  return { rig, box, cordoned, drained, evicted, hold, rollOut, runJob, upgraded };
}

test("40 workers with Jobs of one to six hours are upgraded, and no Job is evicted", async () => {
  const { box, cordoned, evicted, rig, rollOut, runJob, upgraded } = await busySite(Array(40).fill(0), { maxUnavailable: 10 });
  // The queue of Jobs is never empty, so a machine becomes idle only while it is cordoned.
  const schedule = async (number: number) => {
    for (let count = number; ; count += 1) await (box(number).node.unschedulable ? rig.pass(5) : runJob(number, 1 + (count % 6)));
  };
  for (let number = 1; number <= 40; number += 1) void schedule(number);
  const run = await rollOut();
  let most = 0;
  for (; await rig.worker.runs.unfinished(run); await rig.pass(1)) most = Math.max(most, cordoned().length);
  expect([await rig.ended(run), upgraded().length, evicted, most, cordoned()]).toEqual(["ok", 40, [], 10, []]);
  expect(rig.world.violations()).toEqual([]);
});

test("by default nothing waits, and machines go first that are idle when their turn comes", async () => {
  const { drained, evicted, rig, rollOut, runJob } = await busySite([5, 0.02, 0, 0, 0], { waitForJobs: undefined });
  const run = await rollOut();
  void runJob(4, 5);
  expect([await rig.ended(run), drained.slice(0, 3), evicted.toSorted()]).toEqual(["ok", ["w-3", "w-5", "w-2"], ["w-1", "w-4"]]);
});

test("a single upgrade waits for a Job until the time is over, but not for a service with a GPU", async () => {
  const { box, evicted, rig, upgraded } = await busySite([5, 0], { waitForJobs: "1h" });
  box(2).pods.push({ name: "model-0", owner: "StatefulSet/model", risk: "gpu" });
  const run = await rig.say("upgrade-requested", { machine: "w-1", version });
  await rig.say("upgrade-requested", { machine: "w-2", version });
  await rig.pass(55);
  expect([upgraded(), (await rig.summary(run)).reason]).toEqual([["w-2"], "waiting up to 1h for running Jobs: default/train-1"]);
  expect([await rig.ended(run), evicted]).toEqual(["ok", ["w-1"]]);
});

test("the wait counts against no timeout of the machine or the rollout", async () => {
  const functions = [{ ...rollout, timeout: "1h" }, upgrade];
  const { evicted, rig, rollOut } = await busySite([0, 27], { waitForJobs: "2d" }, { functions });
  const run = await rollOut();
  await rig.pass(27 * 60);
  expect([await rig.ended(run), evicted]).toEqual(["ok", []]);
});

test.each([true, false])("a configuration change waits for Jobs only if it reboots (%s)", async (reboot) => {
  const { box, declare, plan, rig } = await startConfigSite();
  rig.world.policy.upgrade = { ...rig.world.policy.upgrade, waitForJobs: "1h" };
  box.pods = [{ name: "train-0", owner: "Job/train" }];
  declare(["sysctl: 1"], [box.name]);
  const { obstacle, run } = await plan({ reboot });
  await rig.answer(run, true);
  await rig.pass(5);
  expect([obstacle, box.node.unschedulable, box.did.apply === 0, box.pods.length]).toEqual([undefined, reboot, reboot, 1]);
  box.pods = [];
  expect([await rig.ended(run), box.did.reboot]).toEqual(["ok", Number(reboot)]);
});

describe("when the Jobs have ended", () => {
  async function waiting(data = {}) {
    const site = await busySite([0, 0.5]);
    const run = await site.rollOut(data);
    await site.rig.pass(20);
    expect(site.cordoned()).toEqual(["w-2"]);
    return { ...site, run };
  }

  test.each([false, true])("quiet hours delay the drain, unless --now was given (%s)", async (now) => {
    const { drained, rig, run } = await waiting({ now });
    const end = rig.clock.now() + 2 * hours;
    rig.world.policy.quietUntil = (at) => (at < end ? end : undefined);
    await rig.pass(119);
    expect([drained.includes("w-2"), await rig.ended(run)]).toEqual([now, "ok"]);
  });

  test("storage that stays unhealthy returns the machine to service unchanged", async () => {
    const { cordoned, drained, rig, run } = await waiting();
    rig.world.ports.storage.health = async () => ({ healthy: false, why: "1 osds down" });
    expect([await rig.ended(run), drained, cordoned()]).toEqual(["failed", ["w-1"], []]);
    expect(await lastOf(rig, run)).toContain("w-2 was not drained: storage is not healthy: 1 osds down");
  });

  test("the death of an upgraded machine delays the drain until that machine is held", async () => {
    const { box, drained, hold, rig, run } = await waiting();
    box(1).hang();
    await rig.pass(30);
    expect([drained, (await rig.summary(run)).reason]).toEqual([["w-1"], "already upgraded, but no longer Ready: w-1"]);
    await hold("w-1");
    expect([await rig.ended(run), drained]).toEqual(["ok", ["w-1", "w-2"]]);
  });

  test("an installer that can no longer be pulled returns the machine to service", async () => {
    const { box, cordoned, drained, rig, run } = await waiting();
    box(2).system.faults.pullFails = "manifest unknown";
    expect([await rig.ended(run), drained, cordoned()]).toEqual(["failed", ["w-1"], []]);
  });
});

describe.each([1, 2])("with maxUnavailable %i, a machine that waits for its Jobs", (maxUnavailable) => {
  async function waiting(options = {}) {
    const site = await busySite([0, 1, 0.5, 0.5], { maxUnavailable }, options);
    const run = await site.rollOut();
    await site.rig.pass(15);
    expect(site.cordoned()).toEqual(["w-2", "w-3"].slice(0, maxUnavailable));
    return { ...site, run };
  }

  test("is recovered if it hangs, and upgraded afterwards", async () => {
    const { box, cordoned, rig, run, upgraded } = await waiting({ watch: ["recovery"] });
    box(2).hang();
    await rig.pass(10);
    expect([box(2).isReady(), box(2).writes.filter(({ verb }) => verb === "force-off").length]).toEqual([true, 1]);
    expect([await rig.ended(run), upgraded().length, cordoned(), rig.world.violations()]).toEqual(["ok", 4, [], []]);
  });

  test("is skipped if it is held", async () => {
    const { cordoned, hold, rig, run, upgraded } = await waiting();
    await hold("w-2");
    expect([await rig.ended(run), upgraded(), cordoned()]).toEqual(["ok", ["w-1", "w-3", "w-4"], []]);
  });

  test("returns to service if the rollout is cancelled", async () => {
    const { cordoned, rig, run, upgraded } = await waiting();
    await rig.say("run-cancel-requested", { run });
    await rig.pass(2);
    expect([upgraded(), cordoned(), await rig.worker.runs.open()]).toEqual([["w-1"], [], []]);
  });
});

test("with replicated storage, another machine may restart during a wait for Jobs, and the drain then waits for the storage", async () => {
  const { box, drained, rig, rollOut } = await busySite([0, 0.5], {}, { functions: [rollout, upgrade, powerCycle] });
  let healthy = true;
  rig.world.ports.storage.health = async () => ({ healthy, why: "Ceph" });
  const run = await rollOut();
  await rig.pass(25);
  // The question about this pod keeps the power cycle open until after the Job has ended.
  box(1).pods.push({ name: "db-0", owner: "StatefulSet/db", irreplaceable: "local-volume" });
  const cycle = await rig.say("power-cycle", { machine: "w-1" });
  await rig.pass(10);
  expect(drained).toEqual(["w-1", "w-1"]);
  healthy = false;
  await rig.answer(cycle, true);
  expect(await rig.ended(cycle)).toBe("ok");
  await rig.pass(10);
  expect(drained).not.toContain("w-2");
  healthy = true;
  expect([await rig.ended(run), drained.at(-1)]).toEqual(["ok", "w-2"]);
});

test("after another machine's failure, a machine that waits for its Jobs is not upgraded", async () => {
  const { box, cordoned, rig, rollOut, upgraded } = await busySite([0, 0.5, 5], { maxUnavailable: 2 });
  const run = await rollOut();
  await rig.pass(15);
  box(2).system.faults.pullFails = "manifest unknown";
  await rig.pass(25);
  expect(await lastOf(rig, run)).toMatch(/w-2: failed.*Not started: w-3/);
  expect([upgraded(), cordoned()]).toEqual([["w-1"], []]);
});

describe("a hold lets the rollout continue", () => {
  test.each([
    [true, "ok", 4],
    [false, "failed", 3],
  ])("after the death of an upgraded machine, which a quarantine does not explain (held: %s)", async (isHeld, end, count) => {
    const { box, hold, rig, rollOut, upgraded } = await busySite([0, 0, 0, 0], {}, { watch: ["recovery"] });
    const run = await rollOut();
    await rig.until("w-3 is cordoned", () => box(3).node.unschedulable);
    box(2).host.neverBoots = true;
    box(2).hang();
    await rig.pass(40);
    expect((await rig.runtime.ledger.of("w-2")).quarantine).toBeDefined();
    if (isHeld) await hold("w-2");
    expect([await rig.ended(run), upgraded().length]).toEqual([end, count]);
  });

  test("after the death of its canary, with a new canary", async () => {
    const { box, hold, rig, rollOut } = await busySite([0, 0, 0], { soak: "10m" });
    const run = await rollOut();
    await rig.pass(8);
    box(1).hang();
    await hold("w-1");
    expect(await rig.ended(run)).toBe("ok");
    expect((await rig.lines(run)).join()).toContain("w-2 is healthy still");
  });

  test("an hour after it has stopped a machine's run", async () => {
    const { box, hold, rig, rollOut, upgraded } = await busySite([0, 0, 0]);
    rig.world.api.drainMs = 30_000;
    const run = await rollOut();
    await rig.until("w-2 is cordoned", () => box(2).node.unschedulable);
    await hold("w-2");
    await rig.pass(55);
    expect(upgraded()).toEqual(["w-1"]);
    expect([await rig.ended(run), upgraded()]).toEqual(["ok", ["w-1", "w-3"]]);
  });
});
