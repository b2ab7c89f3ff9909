import { describe, expect, test } from "vitest";
import { firmwareUpdateRequested } from "#events";
import powerCycle from "#functions/power/power-cycle.ts";
import { verifyStep } from "#functions/shared/rules/firmware/journal.ts";
import { createFakeUps } from "#functions/testing/ups.ts";
import { shows } from "../rig.ts";
import { bios, bmc, machine, minutes, settings, startFirmwareSite } from "./site.ts";

describe("nothing interrupts a flash", () => {
  test.each(["power-off-requested", "power-cycle", "revive-requested"])("a hard %s waits for its end", async (type) => {
    const { begin, box, rig, sent } = await startFirmwareSite({ bmc }, { facts: { outlets: 1 } });
    await begin();
    await rig.until("it uploads", () => sent("flash"));
    await rig.say(type, { machine, hard: true, confirm: machine });
    await rig.until("it is flashed", () => box.bmc.identity.firmware === bmc.version);
    expect([box.writes.map(({ verb }) => verb), rig.world.violations()]).toEqual([["flash"], []]);
  });

  test.each(["cancelled", "failed"])("it stays protected after its run has %s, although the BMC is silent", async (status) => {
    const { begin, box, rig, sent } = await startFirmwareSite({ bmc }, { facts: { outlets: 1 } });
    box.firmware.fault = "never-ends";
    const run = await begin();
    await rig.until("it uploads", () => sent("flash"));
    box.bmc.silent = true;
    if (status === "cancelled") await rig.say("run-cancel-requested", { run });
    expect(await rig.ended(run)).toBe(status);
    await rig.clock.sleep(180 * minutes);
    const intent = { run: "r", function: powerCycle, event: { data: {} }, machine, observed: { is: "not-done" } };
    const guard = rig.runtime.guards.find(({ name }) => name === "firmware");
    for (const verb of ["force-off", "mains-off", "os-shutdown", "reset-controller", "flash"])
      expect(await guard.check({ ...intent, verb })).toMatchObject({ says: "wait", reason: expect.stringContaining("BMC update to 7.10") });
  });

  test("a BMC that flashes itself after its task has ended stays protected", async () => {
    const { begin, box, rig } = await startFirmwareSite({ bmc }, { facts: { outlets: 1 } });
    const { firmware } = box;
    firmware.plans.bmc = { ...firmware.plans.bmc, activation: "automatic" };
    firmware.fault = "never-ends";
    const run = await begin();
    await rig.until("its task runs", () => firmware.tasks.length > 0);
    firmware.tasks = firmware.tasks.map((task) => ({ ...task, state: "done" }));
    await rig.until("the image is written", async () => (await rig.summary(run))?.step === verifyStep("BMC update to 7.10"));
    box.bmc.silent = true;
    await rig.say("run-cancel-requested", { run });
    await rig.ended(run);
    const intent = { run: "r", function: powerCycle, event: { data: {} }, machine, observed: { is: "not-done" }, verb: "mains-off" };
    const guard = rig.runtime.guards.find(({ name }) => name === "firmware");
    expect(await guard.check(intent)).toMatchObject({ says: "wait", reason: expect.stringContaining("BMC update to 7.10") });
  });

  test("a person can interrupt it by its name", async () => {
    const { begin, box, rig, sent } = await startFirmwareSite({ bios });
    box.firmware.fault = "never-ends";
    const run = await begin();
    await rig.until("it uploads", () => sent("flash"));
    const cut = await rig.say("power-off-requested", { machine, hard: true, interruptFlash: "BIOS update to 2.0.0" });
    expect([await rig.ended(cut), await rig.ended(run)]).toEqual(["ok", "superseded"]);
  });

  test("none begins on battery, even with --confirm", async () => {
    const device = createFakeUps();
    const supplies = [{ name: "ups", device, feeds: new Set([machine]), off: [], back: { after: "1m", charge: 0 } }];
    const { begin, rig, sent } = await startFirmwareSite({ bmc, bios }, { supplies, watch: true });
    const run = await begin({ confirm: machine });
    await rig.until("it uploads", () => sent("flash"));
    device.set("OB");
    await shows(rig, run, "is on battery");
    expect(sent("flash")).toBe(1);
    device.set("OL");
    expect([await rig.ended(run), sent("flash")]).toEqual(["ok", 2]);
  });
});

describe("an image is not sent again after a lost answer", () => {
  test.each([
    ["its task is found", { bios }, undefined, "ok"],
    ["its version is found", { bmc }, "hides-task", "ok"],
    ["neither is found", { bios }, "hides-task", "parked"],
  ])("%s", async (_, declared, fault, status) => {
    const { begin, box, rig, sent } = await startFirmwareSite(declared);
    box.bmc.losesAnswers = true;
    box.firmware.fault = fault;
    expect([await rig.ended(await begin()), sent("flash"), rig.world.violations()]).toEqual([status, 1, []]);
  });
});

describe("nothing is uploaded before the drain", () => {
  test("a pod that cannot be moved holds the upload back", async () => {
    const { begin, box, rig, serves } = await startFirmwareSite({ bios, settings });
    box.pods = [{ name: "job", irreplaceable: "pet" }];
    const run = await begin();
    await rig.answer(run, false);
    expect([await rig.ended(run), box.writes, serves()]).toEqual(["denied", [], true]);
  });

  test("a Node that somebody uncordons is drained again", async () => {
    const { begin, box, rig, sent } = await startFirmwareSite({ bmc, bios });
    const run = await begin();
    await rig.until("it uploads", () => sent("flash"));
    box.node.unschedulable = false;
    box.pods = [{ name: "web", owner: "Deployment/web" }];
    await rig.until("it uploads again", () => sent("flash") === 2);
    expect(box.pods).toEqual([]);
    expect([await rig.ended(run), rig.world.violations()]).toEqual(["ok", []]);
  });
});

test.each([
  [{ bios }, "the BIOS version is 1.0.0, not 2.0.0", 1],
  [{ bmc }, "the BMC version is 6.00, not 7.10", 0],
  [{ settings }, "SriovGlobalEnable is Disabled", 1],
])("a completed task is no success: case %#", async (declared, why, cycles) => {
  const { box, rig, serves, update } = await startFirmwareSite(declared);
  box.firmware.fault = "no-effect";
  expect(await update()).toMatchObject({ status: "failed", reason: expect.stringContaining(why) });
  expect([serves(), box.did.off, await rig.ports.drills.of(machine)]).toEqual([false, cycles, undefined]);
  expect((await rig.runtime.ledger.of(machine)).quarantine.reason).toContain(why);
});

describe.each([
  ["job", { tasks: [{ id: "JID_1", kind: "update", name: "NIC", state: "staged", raw: "Scheduled" }] }],
  ["pending setting", { pending: { TpmSecurity: "Off" } }],
])("somebody else's %s is neither cleared nor applied", (_, theirs) => {
  test.each(["plan", "approval", "upload"])("if it appears before the %s", async (when) => {
    const { box, end, plan, rig, serves } = await startFirmwareSite({ bios });
    const appear = () => Object.assign(box.firmware, structuredClone(theirs));
    const { cluster } = rig.world.ports;
    const { drain } = cluster;
    cluster.drain = (...given) => appear() && drain(...given);
    if (when === "plan") appear();
    const { ask, run } = await plan();
    if (when === "approval") appear();
    if (ask) await rig.answer(run, true);
    expect((await end(run)).reason).toContain("Lightsout does not delete jobs");
    expect(box.firmware).toMatchObject(theirs);
    expect([box.writes, box.did.cordon, serves()]).toEqual([[], Number(when === "upload"), true]);
  });
});

describe("disks that are sealed to the TPM", () => {
  test.each([
    ["a BIOS", { bios }, true],
    ["settings", { settings: { TpmSecurity: "Off" } }, true],
    ["a BMC", { bmc }, false],
  ])("the question for %s", async (_, declared, warns) => {
    const { box, plan } = await startFirmwareSite(declared);
    box.system.configuration += "tpm: {}\n";
    expect((await plan()).ask.includes("Disks of w-01 are sealed to the TPM, and may stay locked")).toBe(warns);
  });

  test("the question also warns if Talos cannot tell", async () => {
    const { box, plan } = await startFirmwareSite({ bios });
    box.system.faults.silent = true;
    expect((await plan()).ask).toMatch(/could not be read.*may stay locked/);
  });
});

describe("only what was approved is flashed", () => {
  test.each([
    ["its disks were sealed", ({ box }) => Object.assign(box.system, { configuration: "tpm: {}\n" })],
    ["somebody flashed a newer version", ({ box }) => Object.assign(box.firmware, { bios: "3.0.0" })],
    ["another image was declared", ({ firmware }) => Object.assign(firmware[0], { bios: { ...bios, image: bmc.image } })],
  ])("not if %s since the question", async (_, change) => {
    const site = await startFirmwareSite({ bios });
    const { ask, run } = await site.plan();
    expect(ask).not.toMatch(/TPM|downgrade/);
    change(site);
    await site.rig.answer(run, true);
    expect((await site.end(run)).reason).toContain("no longer the one that was approved");
    expect(site.box.did.cordon).toBe(0);
  });

  test("not for an event that no rollout has sent", async () => {
    const { box, rig } = await startFirmwareSite({ bios });
    await rig.runtime.bus.publish(firmwareUpdateRequested, { machine }, { id: "1", source: "test", actor: "alice" });
    await rig.clock.sleep(minutes);
    expect([(await rig.runsOf(machine))[0].reason, box.did.cordon]).toEqual([expect.stringContaining("no open rollout"), 0]);
  });

  test("a newer version is only drift, and the question names the downgrade", async () => {
    const policy = { upgrade: { soak: "1m", propose: true } };
    const { box, plan, rig } = await startFirmwareSite({ bios }, { watch: true, policy });
    box.firmware.bios = "10.0.0";
    await rig.say("drift-check-requested", {});
    await rig.clock.sleep(70 * minutes);
    const runs = await Array.fromAsync(rig.worker.runs.newest());
    expect([box.writes, runs.filter((run) => run.function.startsWith("firmware"))]).toEqual([[], []]);
    expect((await plan()).ask).toContain("looks like a downgrade of w-01");
  });
});
