import { describe, expect, test } from "vitest";
import { createRecords, hardwareRecord } from "#events";
import { type FastSite, fastSite, name } from "./fast-site.ts";

describe.each([60, 300])("with %i s of POST", (post) => {
  test("a machine that is off loses its pods within 40 s, and stays off until you agree", async () => {
    const { box, cuts, pass, recovery, rig, untilFreed } = await fastSite({ post, signal: null, drills: true });
    box.press("off");
    expect(await untilFreed()).toBeLessThanOrEqual(40);
    await pass(120);
    expect([box.power(), box.volumes]).toEqual(["off", []]);
    await rig.answer(await recovery(), true);
    expect(await rig.ended(await recovery())).toBe("ok");
    expect([cuts(), box.violations, box.node.unschedulable, box.node.taintedAt]).toEqual([0, [], false, undefined]);
  });

  test.each(["stage", "log"] as const)("a hung machine loses its pods within 90 s: %s", async (kind) => {
    const { box, cuts, failover, recovery, rig, untilCut, untilFreed } = await fastSite({ post, signal: { kind, delayMs: 5000 } });
    expect(await failover()).toMatchObject({ signal: kind, hungMs: 85_000, offMs: 40_000 });
    box.hang();
    const [cut, freed] = await Promise.all([untilCut(), untilFreed()]);
    expect(cut).toBeGreaterThanOrEqual(60);
    expect(freed).toBeLessThanOrEqual(90);
    expect(await rig.ended(await recovery())).toBe("ok");
    expect([cuts(), box.violations]).toEqual([1, []]);
  });

  test.each(["stage", "log"] as const)("a machine that restarts by itself is left alone: %s", async (kind) => {
    const { box, pass } = await fastSite({ post, signal: { kind } });
    const before = { ...box.did };
    box.panic(10_000);
    await pass(2 * post + 60);
    expect([box.isReady(), box.did]).toEqual([true, before]);
  });

  test("with cutRestarting it is cut, and loses its pods within 90 s", async () => {
    const { box, cuts, untilFreed } = await fastSite({ post, facts: { cutRestarting: true } });
    box.panic(10_000);
    box.bmc.activity = { firmwareUpdate: false, booting: true, raw: "InPost" };
    expect(await untilFreed()).toBeLessThanOrEqual(90);
    expect([cuts(), box.violations]).toEqual([1, []]);
  });
});

test("a late lease is probed, but opens no incident and notifies nobody", async () => {
  const { box, pass, recovery, rig } = await fastSite();
  box.isolate();
  await pass(30);
  expect(rig.ports.history.evidence?.suspects.get(name)?.dueInMs()).toBeGreaterThan(0);
  expect(await rig.runtime.attention.all()).toEqual([]);
  box.isolate(false);
  await pass(120);
  expect([await rig.runtime.incidents.of(name), await recovery()]).toEqual([undefined, ""]);
});

test("a power cycle that is shorter than offFor frees nothing", async () => {
  const { box, cuts, pass } = await fastSite({ facts: { cutRestarting: true } });
  box.press("off");
  box.press("on", 20_000);
  await pass(360);
  expect([box.isReady(), cuts(), box.did.taint]).toEqual([true, 0, 0]);
});

const doubts: Record<string, (site: FastSite) => unknown> = {
  "a staged update": ({ box }) => Object.assign(box.bmc, { activity: { firmwareUpdate: false, stagedUpdate: "BIOS", raw: "idle" } }),
  "an unreadable task list": ({ box }) => Object.assign(box.bmc, { activity: { firmwareUpdate: false, updatesUnknown: true, raw: "" } }),
  "new BMC firmware": ({ box }) => Object.assign(box.bmc, { identity: { firmware: "2.0" } }),
  "an announced shutdown": async ({ box, pass }) => {
    box.host.sick = "node is shutting down";
    await pass(3);
  },
};

describe.each(Object.entries(doubts))("%s keeps the patience, also with cutRestarting", (_, arrange) => {
  test.each(["hang", "panic"] as const)("after a %s", async (failure) => {
    const site = await fastSite({ facts: { cutRestarting: true } });
    await arrange(site);
    site.box[failure](10_000);
    await site.pass(300);
    expect([site.cuts(), site.box.did.taint]).toEqual([0, 0]);
  });
});

test("a new BIOS voids the calibration, and why says so", async () => {
  const { box, failover, pass, rig, runDrill, untilCut } = await fastSite({ isDrilled: false });
  const flash = (bios: string) =>
    createRecords(rig.runtime.store.kv, "seen").change(hardwareRecord.key(name), () => ({ firmware: { bios }, faults: [] }));
  await flash("1.0");
  box.volumes = [];
  await rig.ended(await runDrill());
  box.pods = [{ name: "db-0", owner: "StatefulSet/db" }];
  await flash("1.1");
  await pass(30);
  expect((await failover())?.shorten).toEqual([`calibrate its boot signal (its firmware or memory has changed): lightsout drill ${name}`]);
  box.hang();
  expect(await untilCut()).toBeGreaterThan(390);
});

test("a drill without a calibration stays valid, and the machine gets its patience", async () => {
  const { box, failover, untilFreed } = await fastSite({ signal: null, drills: true });
  const { hungMs = 0 } = (await failover()) ?? {};
  expect(hungMs).toBeGreaterThan(400_000);
  box.hang();
  expect(Math.abs((await untilFreed()) - hungMs / 1000)).toBeLessThan(10);
});

test("a signal that moves late lengthens the wait, so that a restart is not taken for a hang", async () => {
  const { box, cuts, pass, untilCut } = await fastSite({ signal: { kind: "log", delayMs: 100_000 } });
  box.panic(10_000);
  await pass(400);
  expect(cuts()).toBe(0);
  box.hang();
  expect(await untilCut()).toSatisfy((seconds: number) => seconds > 150 && seconds < 180);
});

test("a written patience is a minimum before a cut, but does not delay a machine that is off", async () => {
  const options = { patience: "200s", written: { patience: "200s" }, facts: { cutRestarting: true } } as const;
  const hung = await fastSite(options);
  expect((await hung.failover())?.shorten).toEqual([expect.stringContaining("remove its patience setting")]);
  hung.box.hang();
  expect(await hung.untilCut()).toBeGreaterThanOrEqual(200);
  await hung.rig.stop();
  const off = await fastSite(options);
  off.box.press("off");
  expect(await off.untilFreed()).toBeLessThanOrEqual(40);
});

test("if you decline the power-on, the machine stays off and can serve when somebody starts it", async () => {
  const { box, recovery, rig, untilFreed } = await fastSite();
  box.press("off");
  await untilFreed();
  await rig.answer(await recovery(), false);
  expect(await rig.ended(await recovery())).toBe("denied");
  expect([box.power(), box.node.taintedAt, box.node.unschedulable]).toEqual(["off", undefined, false]);
});

test("early cuts keep to the budget", async () => {
  const { box, cuts, pass } = await fastSite({ post: 30 });
  const { pods } = box;
  for (let count = 0; count < 3; count += 1) {
    box.pods = pods.map(({ name }) => ({ name }));
    box.hang();
    await pass(75);
    expect(cuts()).toBe(Math.min(count + 1, 2));
    await pass(205);
  }
});
