import { describe, expect, test } from "vitest";
import { DeviceError, UnsupportedError } from "#events";
import { findSideEffects } from "#functions/firmware/rules/side-effects.ts";
import { shows } from "../rig.ts";
import { bios, bmc, machine, minutes, settings, startFirmwareSite } from "./site.ts";

type Site = Awaited<ReturnType<typeof startFirmwareSite>>;
const three = [machine, "w-02", "w-03"];

describe("a flash that the BMC does not show", () => {
  async function asked(declared: object, flashMs: number, prepare?: (site: Site) => void) {
    const site = await startFirmwareSite(declared);
    Object.assign(site.box.firmware, { fault: "hides-task", flashMs });
    prepare?.(site);
    const run = await site.begin();
    await shows(site.rig, run, "Has the flash ended?");
    const cut = async () => site.rig.ended(await site.rig.say("power-off-requested", { machine, hard: true }));
    return { ...site, run, cut };
  }

  test.each([
    ["a BIOS", { bios }, undefined],
    ["a BIOS of a machine that is off", { bios }, ({ box }) => Object.assign(box.firmware.plans.bios, { needsHostOff: true })],
    ["a BMC that needs a restart", { bmc }, ({ box }) => Object.assign(box.firmware.plans.bmc, { activation: "bmc-restart" })],
  ])("nothing is restarted for %s until you confirm the end", async (_, declared, prepare) => {
    const { box, rig, run, serves } = await asked(declared, 12 * minutes, prepare);
    const { off } = box.did;
    await rig.clock.sleep(90 * minutes);
    expect([box.did.off, box.writes.map(({ verb }) => verb)]).toEqual([off, ["flash"]]);
    await rig.answer(run, true);
    expect([await rig.ended(run), serves(), rig.world.violations()]).toEqual(["ok", true, []]);
  });

  test("stays protected while the question is open, and for two hours after you decline", async () => {
    const { box, cut, record, rig, run } = await asked({ bios }, 15 * minutes);
    await rig.clock.sleep(180 * minutes);
    await rig.ports.power.of(machine).activity();
    expect((await record()).running).toBeDefined();
    await rig.answer(run, false);
    expect([await rig.ended(run), await cut(), box.did.off]).toEqual(["failed", "refused", 0]);
    await rig.clock.sleep(121 * minutes);
    await rig.ports.power.of(machine).activity();
    expect((await record()).running).toBeUndefined();
  });

  test.each([
    ["done", "ok", 2],
    ["failed", "failed", 0],
  ] as const)("a late task that is %s withdraws the question", async (state, status, cycles) => {
    const { box, rig, run } = await asked({ bios }, 2 * minutes);
    box.firmware.tasks = [{ id: "late", kind: "update", name: "BIOS", state, raw: state }];
    await rig.clock.sleep(minutes);
    expect([await rig.ended(run), box.did.off]).toEqual([status, cycles]);
  });
});

describe("an update that was cancelled before the boot that applies it", () => {
  async function cancelled(declared: object, fault?: "hides-task") {
    const site = await startFirmwareSite(declared, { names: three, watch: true });
    const { begin, box, rig } = site;
    await rig.clock.sleep(minutes);
    box.firmware.fault = fault;
    const run = await begin({ machines: [machine] });
    if (fault) await rig.answer(await shows(rig, run, "Has the flash ended?").then(() => run), true);
    await rig.until("it is off", () => box.power() === "off");
    await rig.say("run-cancel-requested", { run });
    await rig.clock.sleep(20 * minutes);
    const recovery = async () => (await rig.runsOf(machine)).findLast((one) => one.function === "node-lost");
    return { ...site, recovery };
  }

  test.each([
    ["a staged image", { bios }, undefined],
    ["an image that the BMC does not show", { bios }, "hides-task"],
    ["settings", { settings }, undefined],
  ] as const)("the recovery asks before it applies %s", async (_, declared, fault) => {
    const { box, record, recovery, rig, serves } = await cancelled(declared, fault);
    const { reason, run, status } = await recovery();
    expect([status, reason, box.power()]).toEqual(["asking", expect.stringContaining("the next boot may apply it"), "off"]);
    expect((await rig.runtime.attention.all()).map((entry) => entry.run)).toContain(run);
    await rig.answer(run, true);
    await rig.until("it serves", serves);
    await rig.clock.sleep(5 * minutes);
    expect([await record(), rig.world.violations()]).toEqual([{ machine }, []]);
  });

  test("your own power-on applies it, and later recoveries do not ask", async () => {
    const { box, recovery, rig, serves } = await cancelled({ bios });
    await rig.say("power-on-requested", { machine });
    await rig.until("it serves", serves);
    await rig.clock.sleep(20 * minutes);
    box.hang();
    await rig.clock.sleep(20 * minutes);
    expect([box.firmware.bios, (await recovery()).status, serves()]).toEqual([bios.version, "finished", true]);
  });

  test("a machine that hangs days later is not cut without approval", async () => {
    const { begin, box, rig, sent } = await startFirmwareSite({ bios }, { names: three, watch: true });
    await rig.clock.sleep(minutes);
    const run = await begin({ machines: [machine] });
    await rig.until("it uploads", () => sent("flash"));
    await rig.say("run-cancel-requested", { run });
    await rig.ended(run);
    await rig.say("power-on-requested", { machine });
    await rig.clock.sleep(130 * minutes);
    box.hang();
    await rig.clock.sleep(20 * minutes);
    expect([(await rig.runsOf(machine)).at(-1).reason, box.did.off]).toEqual([expect.stringContaining("the next boot may apply it"), 0]);
  });
});

describe("settings that a new BIOS changes", () => {
  /** Every machine gets these attributes with its new BIOS. */
  function changeWithBios({ rig }: Site, attributes: object): void {
    for (const { firmware } of rig.world.machines()) firmware.attributesOfNewBios = { ...attributes };
  }

  test("stop the rollout after the canary, and the advice restores them", async () => {
    const site = await startFirmwareSite({ bios }, { names: three });
    const { box, end, firmware, plan, rig, serves } = site;
    changeWithBios(site, { TpmSecurity: "Off", AcPwrRcvryUserDelay: 0 });
    const rollOut = async () => {
      const { run } = await plan();
      await rig.answer(run, true);
      return end(run);
    };
    const listed = "TpmSecurity: On → Off, AcPwrRcvryUserDelay: 60 → 0";
    expect(await rollOut()).toMatchObject({ status: "failed", reason: expect.stringContaining(listed) });
    expect([serves(), rig.world.machine("w-02").did.cordon]).toEqual([false, 0]);
    expect((await rig.runtime.ledger.of(machine)).quarantine.reason).toContain(listed);

    Object.assign(firmware[0], { settings: { TpmSecurity: "On", AcPwrRcvryUserDelay: "60" } });
    await rig.say("hold-released", { scope: "machine", name: machine });
    expect(await rollOut()).toMatchObject({ status: "ok" });
    expect([serves(), box.firmware.attributes.TpmSecurity]).toEqual([true, "On"]);
    expect(rig.world.machine("w-03").firmware).toMatchObject({ bios: bios.version, attributes: { TpmSecurity: "On" } });
  });

  test("stop nothing if they are read-only", async () => {
    const site = await startFirmwareSite({ bios });
    const port = site.rig.world.ports.power.of(machine).firmware;
    const { planBios } = port;
    port.planBios = async (given) => ({ ...(await planBios(given)), readOnly: ["TpmSecurity"] });
    changeWithBios(site, { TpmSecurity: "Off" });
    expect(await site.update()).toMatchObject({ status: "ok" });
  });

  test.each([
    [{ A: "On" }, { A: "On", New: "Off" }, []],
    [{ A: "On", Old: 1 }, { A: "On" }, []],
    [{ Proc1Microcode: "0x37B", SystemMeVersion: "4.4" }, { Proc1Microcode: "0x390", SystemMeVersion: "4.5" }, []],
    [{ Banner: "BIOS 1.0.0" }, { Banner: "BIOS 2.0.0" }, []],
    [{ MovingInversions01: 1, IPVersion: "Both" }, { MovingInversions01: 0, IPVersion: "None" }, ["MovingInversions01", "IPVersion"]],
    [{ AES_NI_3C75: "Enable" }, { AES_NI_3C79: "Disable" }, ["AES_NI_3C79"]],
    [{ Bits_008D: 1, Bits_0097: 2 }, { Bits_008E: 1, Bits_0098: 2 }, []],
  ])("from %j to %j, these count: %j", (before, after, names) => {
    expect(findSideEffects(before, after, {}, { from: "1.0.0", to: "2.0.0" }).map(({ name }) => name)).toEqual(names);
  });
});

test("a BMC that shows no BIOS settings is updated, and the question says what is unknown", async () => {
  const { end, plan, rig } = await startFirmwareSite({ bios, bmc });
  rig.world.ports.power.of(machine).firmware.bios = () => Promise.reject(new UnsupportedError(machine, "BIOS configuration", "no licence"));
  const { ask, run } = await plan();
  expect(ask).toMatch(/pending BIOS settings of w-01 could not be read.*cannot check whether the new BIOS resets/);
  await rig.answer(run, true);
  expect(await end(run)).toMatchObject({ status: "ok" });
});

test("a machine that was shut down for an image that its BMC rejects returns to service", async () => {
  const { box, rig, serves, update } = await startFirmwareSite({ bios });
  Object.assign(box.firmware.plans.bios, { needsHostOff: true });
  rig.world.ports.power.of(machine).firmware.update = async (permit) => {
    await permit.gate();
    throw new DeviceError("LO_BMC_REFUSED", { target: machine, operation: "flash", effect: "none" }, "wrong target");
  };
  expect(await update()).toMatchObject({ status: "refused", reason: expect.stringContaining("wrong target") });
  expect([serves(), box.did.off]).toEqual([true, 1]);
});
