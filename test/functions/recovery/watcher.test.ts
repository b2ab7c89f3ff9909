// When a hung machine is cut, if its BMC is slow, misses readings, or loses power with the machine.
import { describe, expect, test } from "vitest";
import { DeviceError } from "#events";
import drill from "#functions/power/drill.ts";
import nodeLost from "#functions/recovery/node-lost.ts";
import recover from "#functions/recovery/recover.ts";
import { readLost } from "#functions/shared/probes/watcher.ts";
import { createSlowDevices, requestCounts } from "../slow-devices.ts";
import { fastSite, name } from "./fast-site.ts";

/** The machine boots in four minutes, so its grace period is about 340 s. */
async function siteWith(kind, traits = {}, options = {}) {
  const devices = createSlowDevices(traits);
  const site = await fastSite({ post: 120, signal: kind && { kind }, devices, ...options });
  const { box, pass } = site;
  box.bmc.reportsResets = true;
  const dropOut = async (seconds: number) => {
    box.bmc.silent = true;
    await pass(seconds);
    box.bmc.silent = false;
  };
  const status = async () => (await site.rig.summary(await site.recovery()))?.status;
  return { ...site, devices, dropOut, status };
}

describe.each([1000, 2500, 6000])("at %i ms for a request", (requestMs) => {
  const traits = { requestMs, requests: requestCounts.lenovo };

  test.each(["counter", "stage", null])("a hung machine is cut once, about when why predicts it: signal %s", async (kind) => {
    const { box, cuts, failover, recovery, rig, untilFreed } = await siteWith(kind, traits, { drills: true });
    const { hungMs } = await failover();
    box.hang();
    const share = (await untilFreed()) / (hungMs / 1000);
    expect(share).toBeGreaterThan(0.7);
    expect(share).toBeLessThan(1.2);
    expect([await rig.ended(await recovery()), cuts(), box.violations]).toEqual(["ok", 1, []]);
  });

  test("a machine that is off loses its pods about when why predicts it", async () => {
    const { box, failover, untilFreed } = await siteWith(null, traits, { drills: true });
    const { offMs } = await failover();
    box.press("off");
    const share = (await untilFreed()) / (offMs / 1000);
    expect(share).toBeLessThan(1.2);
  });

  test.each(["counter", "stage"])("a watchdog's reset after the cordon spares the machine: signal %s", async (kind) => {
    const { box, cuts, pass, rig } = await siteWith(kind, traits);
    box.hang();
    await rig.until("it is cordoned", () => box.node.unschedulable);
    box.panic(1000);
    await pass(600);
    expect([cuts(), box.isReady(), box.node.unschedulable]).toEqual([0, true, false]);
  });
});

test("a BMC that has become slow since its drill only makes the recovery slower", async () => {
  const { box, cuts, devices, pass } = await siteWith("counter");
  devices.set({ requestMs: 7000 });
  box.hang();
  await pass(600);
  expect([cuts(), box.did.taint]).toEqual([1, 1]);
});

test.each([
  // signal, reset time, the dropout's start and length, the earliest and latest cut; all in seconds after the hang
  ["counter", true, 20, 4, 60, 75],
  ["counter", false, 50, 25, 75, 110],
  ["counter", true, 45, 70, 440, 500],
  ["stage", true, 20, 25, 330, 380],
  [null, true, 280, 16, 330, 380],
  [null, false, 280, 16, 620, 690],
  [null, true, 200, 70, 600, 660],
])(
  "signal %s, reset time %s: a dropout at %i s for %i s leads to a cut in %i to %i s",
  async (kind, hasResetTime, at, length, least, most) => {
    const { box, dropOut, pass, untilCut } = await siteWith(kind, { hasResetTime });
    box.hang();
    const [seconds] = await Promise.all([untilCut(), pass(at).then(() => dropOut(length))]);
    expect(seconds).toBeGreaterThanOrEqual(least);
    expect(seconds).toBeLessThanOrEqual(most);
  },
);

test.each([true, false])("missed readings do not use up the protection of a real boot: reset time %s", async (hasResetTime) => {
  const { box, cuts, dropOut, pass } = await siteWith(null, { hasResetTime });
  box.hang();
  await pass(60);
  for (let count = 0; count < 5; count += 1) await dropOut(16).then(() => pass(34));
  box.press("off");
  box.press("on", 5000);
  await pass(400);
  expect([cuts(), box.isReady()]).toEqual([0, true]);
});

test("a missed reading does not withdraw the question", async () => {
  const { box, dropOut, pass, recovery, rig } = await siteWith(null, {}, { facts: { trust: "ask" } });
  box.hang();
  for (let count = 0; count < 4; count += 1) await pass(400).then(() => dropOut(16));
  await pass(400);
  expect((await rig.journal(await recovery())).filter(({ is }) => is === "asked")).toHaveLength(1);
});

test("nor does a reading that is missed just as the probes of a late lease end, after ten minutes", async () => {
  const { box, dropOut, pass, rig } = await siteWith(null, {}, { facts: { trust: "ask" } });
  box.hang();
  await pass(578);
  await dropOut(25);
  await pass(60);
  expect((await rig.runtime.ledger.of(name)).life).toMatchObject({ mark: { power: "on" }, starts: 0 });
});

describe.each([15, 60])("if the BMC needs %i s to start", (seconds) => {
  test.each([
    ["counter", true, 50],
    ["stage", false, 50],
    [null, true, 300],
    [null, false, 300],
  ])("a machine that boots after a short loss of mains is not cut: signal %s, reset time %s", async (kind, hasResetTime, at) => {
    const { box, cuts, pass } = await siteWith(kind, { hasResetTime });
    box.bmc.startMs = seconds * 1000;
    box.hang();
    await pass(at);
    box.feed(false);
    await pass(3);
    box.feed(true);
    await pass(500);
    expect([cuts(), box.isReady()]).toEqual([0, true]);
  });
});

test.each([
  ["counter", 0],
  [null, 100],
])("a machine that is plugged in after hours and stays in its BIOS needs approval: signal %s", async (kind, hungSeconds) => {
  const { box, cuts, pass, recovery, rig, status, untilCut } = await siteWith(kind);
  box.hang();
  await pass(hungSeconds);
  box.feed(false);
  await pass(3 * 3600);
  expect([await status(), box.node.unschedulable]).toEqual(["waiting", false]);
  box.host.neverBoots = true;
  box.feed(true);
  await pass(900);
  expect([await status(), cuts()]).toEqual(["asking", 0]);
  expect((await rig.summary(await recovery())).reason).toContain("somebody may be working on it");
  await rig.answer(await recovery(), true);
  expect(await untilCut()).toBeLessThan(20);
});

test("a machine that stays hung during 25 silent minutes of its BMC is recovered without approval", async () => {
  const { box, dropOut, recovery, rig } = await siteWith("counter");
  box.hang();
  await dropOut(25 * 60);
  expect(await rig.ended(await recovery())).toBe("ok");
});

test("after a long silence of its BMC, a machine whose boot signal cannot be read needs approval", async () => {
  const { box, cuts, dropOut, pass, recovery, rig } = await siteWith("counter");
  const about = { target: name, operation: "read the boot signals", effect: "none" } as const;
  rig.world.ports.power.of(name).bootSignals = () => Promise.reject(new DeviceError("LO_BMC_REFUSED", about, "500"));
  box.hang();
  await dropOut(40 * 60);
  await pass(900);
  expect(cuts()).toBe(0);
  expect(await rig.summary(await recovery())).toMatchObject({ status: "asking", reason: expect.stringContaining("may have been started") });
});

test("a recovery that waits is listed, also if the BMC answers every call but one", async () => {
  const { box, pass, recovery, rig } = await siteWith(null);
  const bmc = rig.world.ports.power.of(name);
  const { activity } = bmc;
  bmc.activity = () => Promise.reject(new DeviceError("LO_BMC_REFUSED", { target: name, operation: "read tasks", effect: "none" }, "500"));
  box.hang();
  await pass(900);
  expect(await rig.runtime.attention.all()).toMatchObject([{ machines: [name], why: expect.stringContaining("read tasks: 500") }]);
  bmc.activity = activity;
  await pass(120);
  expect(JSON.stringify(await rig.runtime.attention.all())).not.toContain("500");
  expect(await rig.ended(await recovery())).toBe("ok");
});

test("callers share one reading, and one that gives up neither ends it nor makes the BMC silent", async () => {
  const { devices, rig } = await siteWith(null, { requestMs: 2500 }, { isDrilled: false, watch: false });
  const needs = { activity: 5000, power: 5000 };
  const impatient = new AbortController();
  const first = readLost(name, needs, rig.ports, impatient.signal).catch((reason) => reason);
  await rig.clock.sleep(4000);
  impatient.abort("gave up");
  const [one, other] = await Promise.all([readLost(name, needs, rig.ports), readLost(name, needs, rig.ports)]);
  expect([await first, one.last.bmc.status.state, other, await readLost(name, needs, rig.ports)]).toEqual(["gave up", "on", one, one]);
  // Four for the activity, one for the power, and one for the reset time.
  expect(devices.requestsTo(name)).toBe(6);
});

test("the volumes are freed although the BMC misses the last reading before the taint three times", async () => {
  const { box, recovery, rig } = await siteWith("counter");
  const { cluster } = rig.world.ports;
  const { taintOutOfService } = cluster;
  let misses = 3;
  cluster.taintOutOfService = (...given) => {
    box.bmc.silent = misses-- > 0;
    return taintOutOfService(...given).finally(() => Object.assign(box.bmc, { silent: false }));
  };
  box.hang();
  await rig.until("its recovery starts", recovery);
  expect([await rig.ended(await recovery()), box.did.taint, misses]).toEqual(["ok", 1, -1]);
});

test.each([
  [false, "finished"],
  [true, "asking"],
])("a requested recovery that has waited for a dark BMC cuts no later boot: stays in its BIOS %s", async (neverBoots, status) => {
  const { box, cuts, pass, rig } = await siteWith("counter", {}, { functions: [nodeLost, drill, recover] });
  box.feed(false);
  await pass(400);
  const run = await rig.say("recovery-requested", { machine: name });
  await pass(45 * 60);
  box.host.neverBoots = neverBoots;
  box.feed(true);
  await pass(900);
  expect([cuts(), box.node.unschedulable, (await rig.summary(run)).status]).toEqual([0, false, status]);
});

test.each([0, 8, 16, 24])("a machine that returns during a slow reading, after a long wait, fails no run: %i s later", async (seconds) => {
  const { box, pass, recovery, rig } = await siteWith(null, { requestMs: 6000 }, { isDrilled: false });
  box.feed(false);
  await pass(40 * 60);
  box.host.bootMs += seconds * 1000;
  box.feed(true);
  expect(await rig.ended(await recovery())).toBe("ok");
});
