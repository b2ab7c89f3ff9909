import { expect, test } from "vitest";
import install from "#functions/install/install.ts";
import { breakSystem, cluster, endOf, rebuilt } from "../clusters.ts";
import { question } from "../reload.ts";

test("rebuild: a silent machine whose declared disk carries Ceph is not wiped before its disks were read", async () => {
  const rig = await cluster();
  rig.box.hang();
  rig.box.system.disks[0]?.found.push("bluestore");
  await rig.clock.sleep(60_000);
  const run = await rig.say("rebuild-requested", { machine: "gpu-02" });
  expect(await question(rig, run)).toContain("could not be read");
  await rig.answer(run, true);
  await endOf(rig, run);
  expect(rig.world.violations()).toEqual([]);
  expect(rig.box.did.wipe).toBe(0);
});

test("rebuild: the old system disk of a silent machine is not wiped if a person agreed to another disk", async () => {
  const rig = await cluster();
  rig.box.system.disks.push({ device: "/dev/sda", serial: "S-new", size: 4e12, found: [], system: false });
  rig.world.configs.declare("gpu-02", { disk: { serial: "S-new" } });
  rig.box.hang();
  await rig.clock.sleep(60_000);
  const run = await rig.say("rebuild-requested", { machine: "gpu-02" });
  expect(await question(rig, run)).toContain("on the disk with serial S-new?");
  await rig.answer(run, true);
  await endOf(rig, run);
  expect(rig.world.violations()).toEqual([]);
});

test("install: a declared disk that carries Ceph is read in maintenance, and nothing is written to it", async () => {
  const rig = await cluster({ functions: [install], worker: { blank: true } });
  rig.box.system.disks[0]?.found.push("bluestore");
  const run = await rig.say("install-requested", { machine: "gpu-02" });
  await rig.answer(run, true);
  expect(await endOf(rig, run)).toMatchObject({ status: "refused", reason: expect.stringContaining("bluestore") });
  await rig.clock.sleep(600_000);
  expect(rig.world.violations()).toEqual([]);
  expect(rig.box.did).toMatchObject({ apply: 0, install: 0, wipe: 0 });
});

test("an install that is approved late does not arm a machine that runs by now", async () => {
  const rig = await cluster({ functions: [install], worker: { off: true } });
  rig.box.node.exists = false;
  const run = await rig.say("install-requested", { machine: "gpu-02" });
  await question(rig, run);
  rig.box.press("on");
  await rig.clock.sleep(12 * 3_600_000);
  expect(rig.box.isReady()).toBe(true);
  await rig.answer(run, true);
  let armed = false;
  const ended = endOf(rig, run);
  while ((await rig.summary(run))?.status !== "finished" && !armed) {
    armed = rig.world.netboot.isArmed("gpu-02");
    await rig.clock.sleep(1000);
  }
  const { status, reason } = await ended;
  expect.soft([armed, rig.box.writes.map(({ verb }) => verb)], reason).toEqual([false, []]);
  expect.soft((await rig.runtime.ledger.of("gpu-02")).quarantine).toBeUndefined();
  expect(status).toBe("refused");
});

test("rebuild: the disks of a machine that cannot start from them are read over the network, and Ceph is not wiped", async () => {
  const rig = await cluster();
  await breakSystem(rig);
  rig.box.system.disks[0]?.found.push("bluestore");
  expect(await rebuilt(rig)).toMatchObject({ status: "refused", reason: expect.stringContaining("bluestore") });
  expect([rig.box.did.wipe, rig.world.netboot.isArmed("gpu-02")]).toEqual([0, false]);
});

test("rebuild: a machine whose Talos never answers is not wiped", async () => {
  const rig = await cluster();
  rig.box.host.neverBoots = true;
  await breakSystem(rig);
  expect(await rebuilt(rig)).toMatchObject({ status: "refused", reason: expect.stringContaining("The disks of gpu-02 cannot be read") });
  expect([rig.box.did.wipe, rig.world.netboot.isArmed("gpu-02")]).toEqual([0, false]);
});
