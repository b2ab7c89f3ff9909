import { expect, test } from "vitest";
import type { FakeMachine } from "#functions/testing/mod.ts";
import { cluster, endOf, inService, leftDisarmed, rebuilt, story } from "../clusters.ts";
import type { Rig } from "../rig.ts";

test.each<[string, (box: FakeMachine, rig: Rig) => unknown, string, Partial<FakeMachine["did"]>]>([
  [
    "firmware that does not boot from the network",
    (_, { world }) => Object.assign(world.netboot, { serves: false }),
    "gpu-02 was set to boot from the network, but did not request its boot script within 300s. Network boot is now disabled. Check on its console",
    { wipe: 0, install: 0 },
  ],
  [
    "a BMC that accepts the boot override and forgets it",
    (box) => Object.assign(box.bmc, { forgetsOverrides: 9 }),
    "did not request its boot script",
    { wipe: 0, install: 0 },
  ],
  [
    "a kernel that does not start",
    (box) => Object.assign(box.host, { neverBoots: true }),
    "gpu-02 got its boot script, but did not load the kernel and initramfs",
    { wipe: 0 },
  ],
  [
    "a Talos that gets no answer",
    (_, { world }) => Object.assign(world.netboot, { answersTalos: false }),
    "gpu-02 loaded its kernel, but Talos did not request a configuration within 10m. Network boot is now disabled",
    { wipe: 1, install: 0 },
  ],
  [
    "an installer that fails after the configuration was accepted",
    (box) => Object.assign(box.system.faults, { installerExit: 1 }),
    "gpu-02 was not installed as declared within 30m: v1.13.9, schematic 4c4c45444c4c, installing, not from a disk",
    { wipe: 1, install: 0 },
  ],
  [
    "a GPU that does not come back",
    (box) => Object.assign(box.host, { gpusMissing: 1 }),
    "gpu-02 booted, but did not become Ready with 2 GPUs in time",
    { install: 1 },
  ],
])("%s: the machine is left disarmed and quarantined, with a clear reason", async (_, prepare, reason, did) => {
  const rig = await cluster();
  prepare(rig.box, rig);
  const { status, reason: why } = await rebuilt(rig);
  expect([status, why]).toEqual(["failed", expect.stringContaining(reason)]);
  expect(rig.box.did).toMatchObject(did);
  await leftDisarmed(rig, reason.slice(0, 40));
});

test("an installed system that is not the declared one is not accepted", async () => {
  const rig = await cluster();
  const run = await rig.say("rebuild-requested", { machine: "gpu-02" });
  await rig.answer(run, true);
  await rig.until("it is installed", () => rig.box.did.install === 1);
  rig.box.system.running = { version: "v1.13.8", schematic: rig.box.system.running?.schematic };
  const { status, reason } = await endOf(rig, run);
  expect(status).toBe("failed");
  expect(reason).toContain(
    "gpu-02 was not installed as declared within 30m: v1.13.8, schematic 4c4c45444c4c, running, from /dev/nvme0n1. Check its console, and compare the declared and running configurations: lightsout config diff gpu-02",
  );
  await leftDisarmed(rig, "not installed as declared");
});

test("requests whose answers are lost are never sent twice, and the rebuild succeeds", async () => {
  const rig = await cluster();
  rig.box.bmc.losesAnswers = true;
  const { status } = await rebuilt(rig);
  expect(status).toBe("ok");
  expect(rig.box.writes.map(({ verb }) => verb)).toEqual(["force-off", "boot-once", "power-on", "boot-once"]);
  expect(rig.box.did).toMatchObject({ off: 1, on: 1, wipe: 1, install: 1 });
  await inService(rig);
});

test("if a BMC reports off while the machine runs, the machine does not stay armed, and nothing is wiped", async () => {
  const rig = await cluster();
  rig.box.bmc.reads = { state: "off", raw: "Off" };
  const { run, status, reason } = await rebuilt(rig);
  expect(status).toBe("parked");
  expect(reason).toContain("power-on");
  expect(rig.box.did).toMatchObject({ off: 0, wipe: 0, install: 0 });
  await rig.clock.sleep(4 * 3_600_000);
  expect(await rig.world.netboot.ask("gpu-02")).toBeUndefined();
  expect(await story(rig, run)).toContain("+ arm");
});

test("a rebuild that is delayed for hours between arming and switching on arms the machine again and installs it once", async () => {
  const rig = await cluster();
  const run = await rig.say("rebuild-requested", { machine: "gpu-02" });
  await rig.answer(run, true);
  await rig.until("it is armed", async () => (await rig.world.netboot.arms.of("gpu-02"))?.state === "armed");
  await rig.say("freeze-requested", { reason: "the cooling failed" });
  await rig.clock.sleep(5 * 3_600_000);
  expect(rig.world.netboot.ask("gpu-02")).toBeUndefined();
  await rig.say("freeze-released", {});
  expect(await endOf(rig, run)).toMatchObject({ status: "ok" });
  expect(rig.box.did).toMatchObject({ on: 1, off: 1, wipe: 1, install: 1 });
  await inService(rig);
});

test("a person who disarms the machine during the rebuild ends it", async () => {
  const rig = await cluster();
  const run = await rig.say("rebuild-requested", { machine: "gpu-02" });
  await rig.answer(run, true);
  await rig.until("it is armed", async () => (await rig.world.netboot.arms.of("gpu-02"))?.state === "armed");
  await rig.world.netboot.arms.disarm("gpu-02", { why: "alice said so" });
  const { status, reason } = await endOf(rig, run);
  expect([status, reason]).toEqual([
    "failed",
    expect.stringContaining('Somebody else disabled network boot for gpu-02 during the step "it asks what to boot'),
  ]);
  expect(rig.box.did).toMatchObject({ wipe: 0, install: 0 });
  await leftDisarmed(rig, "Somebody else disabled network boot for");
});

test("a rebuild that is cancelled while the machine is armed installs nothing, and the machine is disarmed", async () => {
  const rig = await cluster();
  rig.world.netboot.serves = false;
  const run = await rig.say("rebuild-requested", { machine: "gpu-02" });
  await rig.answer(run, true);
  await rig.until("it waits for the machine", async () => (await story(rig, run)).includes("power on: power-on"));
  await rig.say("run-cancel-requested", { run, confirm: "gpu-02" });
  expect(await rig.ended(run)).toBe("cancelled");
  const { left, quarantine } = await rig.runtime.ledger.of("gpu-02");
  expect(quarantine).toBeUndefined();
  expect(left?.obligations.map(({ kind }) => kind)).toEqual(["cordon", "arm", "boot-override", "half-installed"]);
});
