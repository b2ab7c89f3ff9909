import { describe, expect, test } from "vitest";
import { loadFunctions } from "#config/wire/functions.ts";
import { configApplyRequested } from "#events";
import { noteBoot } from "#functions/shared/fleet/boots.ts";
import type { FakeMachineOptions, SicknessKind } from "#functions/testing/mod.ts";
import { digestOf, readChange } from "#functions/upgrade/steps/config-change.ts";
import { endOf, inService } from "../clusters.ts";
import { load } from "../repair/checks/checks.ts";
import { shows, startRig } from "../rig.ts";

const functions = await loadFunctions(undefined);
const [machine, version, minutes] = ["gpu-02", "v1.13.10", 60_000];
const allowed = { repair: "power-cycle" } as const;
// https://github.com/siderolabs/talos/issues/13934 and https://github.com/siderolabs/talos/issues/13785
const hangs = ["hangs-at-shutdown", "hangs-in-kexec"] as const;

async function site(hang: SicknessKind, own: Partial<FakeMachineOptions> = {}, watch = false) {
  const rig = await startRig({ machines: ["gpu-01", { name: machine, ...own }, "gpu-03"], functions, watch });
  await rig.clock.sleep(2 * minutes);
  const box = rig.world.machine(machine);
  box.sickness.begin(hang);
  return { rig, box, upgrade: (more = {}) => rig.say("upgrade-requested", { machine, version, ...more }) };
}

test.each(hangs)("with `repair: power-cycle`, one cycle ends an upgrade that %s, and the proof follows", async (hang) => {
  const { rig, box, upgrade } = await site(hang, { ...allowed, checks: [load] }, true);
  const run = await upgrade();
  expect(await rig.ended(run)).toBe("ok");
  expect((await rig.summary(run))?.outcome?.result).toContain("its reboot hung, so it was power-cycled once");
  await rig.clock.sleep(30 * minutes);
  expect([box.did.off, box.did.on, box.system.running?.version, rig.world.api.checks?.jobs.length]).toEqual([1, 1, version, 1]);
  await inService(rig);
});

test.each(hangs)("without consent a person is asked about a machine that %s, and told the command", async (hang) => {
  const { rig, box, upgrade } = await site(hang, { repair: "reboot" });
  const run = await upgrade();
  await shows(rig, run, "lightsout power cycle gpu-02 --hard");
  expect(box.did.off).toBe(0);
  await rig.answer(run, true);
  expect([await rig.ended(run), box.did.off]).toEqual(["ok", 1]);
});

test("after a no the upgrade fails with the machine untouched and quarantined", async () => {
  const { rig, box, upgrade } = await site("hangs-at-shutdown");
  const run = await upgrade();
  await rig.answer(run, false);
  expect([await rig.ended(run), box.did.off]).toEqual(["failed", 0]);
  expect((await rig.runtime.ledger.of(machine)).quarantine?.notBooted).toBe(true);
});

test("the question ends when somebody resets the machine, and nothing is cut", async () => {
  const { rig, box, upgrade } = await site("hangs-in-kexec");
  const run = await upgrade();
  await shows(rig, run, "is stuck rebooting");
  box.press("off");
  box.press("on", 1000);
  expect([await rig.ended(run), box.writes]).toEqual(["ok", []]);
});

test("the approved plan of a rollout names the cycle, and nobody is asked again", async () => {
  const { rig, box } = await site("hangs-in-kexec");
  const run = await rig.say("rollout-requested", { version });
  await shows(rig, run, "A machine whose reboot hangs is power-cycled once.");
  await rig.answer(run, true);
  expect([await rig.ended(run), box.did.off]).toEqual(["ok", 1]);
});

test("a rollout of one machine, which nobody has approved, asks", async () => {
  const { rig, box } = await site("hangs-at-shutdown");
  await rig.say("rollout-requested", { version, machines: [machine] });
  await rig.until("it asks", async () => (await rig.runsOf(machine)).some(({ status }) => status === "asking"));
  expect(box.did.off).toBe(0);
});

test.each([
  ["--cold", { cold: true }, {}],
  ["coldUpgrade", {}, { coldUpgrade: true }],
] as const)("with %s a pool is upgraded without kexec", async (_, order, own) => {
  const { rig, box } = await site("hangs-in-kexec", own);
  const run = await rig.say("rollout-requested", { version, pool: "workers", ...order });
  await rig.answer(run, true);
  expect([await rig.ended(run), box.did.off]).toEqual(["ok", 0]);
});

test("a machine gets the time of its longest cold boot", async () => {
  const { rig, box, upgrade } = await site("hangs-in-kexec", allowed);
  const boot = { at: rig.clock.now(), tookMs: 20 * minutes, cold: true, bootId: "earlier" };
  await noteBoot(rig.runtime.store, machine, boot, { before: undefined, now: undefined });
  const run = await upgrade();
  await rig.clock.sleep(30 * minutes);
  expect(box.did.off).toBe(0);
  expect([await rig.ended(run), box.did.off]).toEqual(["ok", 1]);
});

test("below Talos 1.13 a hang before the installer needs a person, and the old version is no rollback", async () => {
  const { rig, box, upgrade } = await site("hangs-at-shutdown", { ...allowed, talos: "v1.12.11" });
  const run = await upgrade();
  await shows(rig, run, "The installer may not have finished");
  expect(box.did.off).toBe(0);
  await rig.answer(run, true);
  expect((await endOf(rig, run)).reason).toContain("still runs v1.12.11");
  expect(await rig.ports.history.rolledBack(machine)).toEqual([]);
  await inService(rig);
});

test("below Talos 1.13 a hang after the installer is ended without a question", async () => {
  const { rig, box, upgrade } = await site("hangs-in-kexec", { ...allowed, talos: "v1.12.11" });
  box.goDown = (_, install) => install?.();
  expect([await rig.ended(await upgrade()), box.did.off]).toEqual(["ok", 1]);
});

test.each([
  ["somebody powered it off", { off: true }],
  ["its firmware is being updated", { bmc: { activity: { firmwareUpdate: true, raw: "flashing" } } }],
  ["its BMC is silent", { bmc: { silent: true } }],
])("nothing is switched if %s", async (_, state) => {
  const { rig, box, upgrade } = await site("hangs-in-kexec", allowed);
  const run = await upgrade();
  await rig.until("it reboots", () => box.did.reboot > 0);
  await rig.clock.sleep(minutes);
  if ("off" in state) box.press("off");
  else Object.assign(box.bmc, state.bmc);
  expect([await rig.ended(run), box.writes]).toEqual(["failed", []]);
});

test("a cycle that does not help is the machine's one cut, also after its release", async () => {
  const { rig, box, upgrade } = await site("hangs-in-kexec", allowed, true);
  box.host.neverBoots = true;
  expect((await endOf(rig, await upgrade())).reason).toContain("a power cycle did not help");
  await rig.say("hold-released", { scope: "machine", name: machine });
  await rig.clock.sleep(30 * minutes);
  expect(box.did.off).toBe(1);
  expect((await rig.runsOf(machine)).at(-1)).toMatchObject({ status: "asking", reason: expect.stringContaining("already power-cycled") });
});

test("a hard cycle that is ordered during the upgrade's own is fulfilled by it", async () => {
  const { rig, box, upgrade } = await site("hangs-at-shutdown", allowed);
  const run = await upgrade();
  await rig.until("it is switched on", () => box.did.on > 0);
  const order = await rig.say("power-cycle", { machine, hard: true });
  expect([await rig.ended(run), await rig.ended(order), box.did.off]).toEqual(["ok", "ok", 1]);
});

describe("the reboot of a change of configuration", () => {
  async function configured(hang: SicknessKind, own: Partial<FakeMachineOptions> = {}, watch = false) {
    const { rig, box } = await site(hang, own, watch);
    rig.world.configs.patches.set(machine, ["files: motd"]);
    const run = await rig.say("config-rollout-requested", { machines: [machine] });
    await shows(rig, run, "A machine whose reboot hangs is power-cycled once.");
    await rig.answer(run, true);
    return { rig, box, run };
  }

  test.each(hangs)("is ended by the one cycle that its plan has named if it %s", async (hang) => {
    const { rig, box, run } = await configured(hang);
    expect([await rig.ended(run), box.did.off, box.did.on]).toEqual(["ok", 1, 1]);
    expect((await rig.runsOf(machine))[0]?.outcome?.result).toContain("so it was power-cycled once");
    expect(box.system.configuration).toContain("motd");
    await inService(rig);
  });

  test("needs a yes to its cycle if the plan has named none", async () => {
    const { rig, box } = await site("hangs-at-shutdown");
    rig.world.configs.patches.set(machine, ["files: motd"]);
    const digest = digestOf(await readChange(machine, rig.ports, new AbortController().signal));
    await rig.runtime.bus.publish(configApplyRequested, { machine, digest, reboot: true }, { id: "old", source: "test" });
    await rig.until("it asks", async () => (await rig.runsOf(machine))[0]?.status === "asking");
    const [{ reason, run }] = await rig.runsOf(machine);
    expect([reason, box.did.off]).toEqual([expect.stringContaining("The new configuration is on its disk"), 0]);
    await rig.answer(run, true);
    expect([await rig.ended(run), box.did.off]).toEqual(["ok", 1]);
  });

  test("avoids kexec with coldUpgrade", async () => {
    const { rig, box, run } = await configured("hangs-in-kexec", { coldUpgrade: true });
    expect([await rig.ended(run), box.did.off]).toEqual(["ok", 0]);
  });

  test("is not cycled again by a recovery", async () => {
    const { rig, box, run } = await configured("hangs-in-kexec", allowed, true);
    box.host.neverBoots = true;
    expect((await endOf(rig, run)).reason).toContain("a power cycle did not help");
    await rig.say("hold-released", { scope: "machine", name: machine });
    await rig.clock.sleep(30 * minutes);
    expect([box.did.off, (await rig.runsOf(machine)).at(-1)?.reason]).toEqual([1, expect.stringContaining("already power-cycled")]);
  });

  test("fulfils a hard cycle that is ordered during its own", async () => {
    const { rig, box, run } = await configured("hangs-at-shutdown");
    await rig.until("it is switched on", () => box.did.on > 0);
    const order = await rig.say("power-cycle", { machine, hard: true });
    expect([await rig.ended(run), await rig.ended(order), box.did.off]).toEqual(["ok", "ok", 1]);
  });
});
