import { expect, test } from "vitest";
import { DeviceError } from "#events";
import { bios, machine, minutes, settings, startFirmwareSite } from "./site.ts";

const entriesOf = async ({ runtime }) => (await runtime.attention.all()).filter(({ kind }) => kind.startsWith("firmware"));

test("differences are one entry for the pool, which ends with them", async () => {
  const { end, rig } = await startFirmwareSite({ bios, settings }, { names: [machine, "w-02"], watch: true });
  await rig.clock.sleep(63 * minutes);
  expect(await entriesOf(rig)).toMatchObject([
    {
      why: expect.stringContaining("BIOS is 1.0.0 (declared: 2.0.0), SriovGlobalEnable is Disabled"),
      commands: ["lightsout firmware w-01 w-02"],
    },
  ]);
  expect(JSON.stringify(await end(await rig.say("drift-check-requested", {})))).toContain("the firmware BIOS 1.0.0");
  for (const { firmware } of rig.world.machines())
    Object.assign(firmware, { bios: bios.version, attributes: { ...settings, AcPwrRcvryUserDelay: 120 } });
  await rig.say("drift-check-requested", {});
  await rig.clock.sleep(2 * minutes);
  expect(await entriesOf(rig)).toEqual([]);
});

test("a version without an image, or behind IPMI, is left to the vendor's tools", async () => {
  const facts = { bmc: { kind: "ipmi", address: "192.0.2.1" } };
  const { plan, rig } = await startFirmwareSite({ bmc: { version: "7" } }, { facts, watch: true });
  await rig.clock.sleep(63 * minutes);
  expect(await entriesOf(rig)).toMatchObject([{ why: "w-01: BMC is 6.00 (declared: 7)", commands: ["lightsout drift w-01 --wait"] }]);
  expect((await plan({ machines: [machine] })).reason).toContain("changing firmware needs Redfish");
});

test("you are notified if the firmware cannot be read", async () => {
  const { rig } = await startFirmwareSite({ bios: { version: "1.0.0" } }, { watch: true });
  const error = new DeviceError("LO_BMC_REFUSED", { target: machine, operation: "read", effect: "none" }, "500");
  rig.world.ports.power.of(machine).firmware.running = () => Promise.reject(error);
  await rig.clock.sleep(105 * minutes);
  expect(await entriesOf(rig)).toMatchObject([{ kind: "firmware-unread", why: expect.stringContaining("500") }]);
});

test("no update is offered for a machine while its BMC is silent", async () => {
  const { box, rig } = await startFirmwareSite({ bios }, { names: [machine, "w-02"], watch: true });
  await rig.clock.sleep(63 * minutes);
  box.bmc.silent = true;
  await rig.clock.sleep(15 * minutes);
  expect(await entriesOf(rig)).toMatchObject([{ commands: ["lightsout firmware w-02"] }]);
  box.bmc.silent = false;
  await rig.clock.sleep(15 * minutes);
  expect(await entriesOf(rig)).toMatchObject([{ commands: ["lightsout firmware w-01 w-02"] }]);
});

test("a drift check names the real model if the declared one is misspelt", async () => {
  const { end, rig } = await startFirmwareSite({ model: "R740", bios });
  expect(JSON.stringify(await end(await rig.say("drift-check-requested", {})))).toMatch(/w-01 was not compared: .*PowerEdge R740/);
});

test("a removed machine is not listed", async () => {
  const { rig } = await startFirmwareSite({ bios }, { names: [machine, "w-02"], watch: true });
  await rig.clock.sleep(63 * minutes);
  await rig.answer(await rig.say("removal-requested", { machine }), true);
  await rig.clock.sleep(10 * minutes);
  expect(await entriesOf(rig)).toMatchObject([{ commands: ["lightsout firmware w-02"] }]);
});

test("you are notified if the declared model matches no machine, but not if it matches some", async () => {
  const { rig } = await startFirmwareSite({ model: "R740", bios }, { names: [machine, "w-02"], watch: true });
  await rig.clock.sleep(63 * minutes);
  expect(await entriesOf(rig)).toMatchObject([{ kind: "firmware-unmatched", why: "Declared: R740. Reported: PowerEdge R740" }]);
  const { bmc } = rig.world.machine(machine);
  bmc.identity = { ...bmc.identity, model: "R740" };
  await rig.say("drift-check-requested", {});
  await rig.clock.sleep(2 * minutes);
  expect(await entriesOf(rig)).toMatchObject([{ kind: "firmware-drift" }]);
});
