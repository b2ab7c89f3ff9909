import { expect, test } from "vitest";
import type { PersonalityName } from "#test/lab/redfish-personalities.ts";
import { firmwareRig, image, permit } from "./rig.ts";

const inventory = "/redfish/v1/UpdateService/FirmwareInventory";

async function rigOf(vendor: PersonalityName, resources: Readonly<Record<string, object>>) {
  const rig = await firmwareRig(vendor);
  await rig.power.state();
  rig.bmc.intercept = ({ method, path }) => (method === "GET" && resources[path] ? { status: 200, body: resources[path] } : undefined);
  return rig;
}

const inventoryOf = (entries: Readonly<Record<string, object>>): Record<string, object> => ({
  [inventory]: { Members: Object.keys(entries).map((id) => ({ "@odata.id": `${inventory}/${id}` })) },
  ...Object.fromEntries(Object.entries(entries).map(([id, body]) => [`${inventory}/${id}`, body])),
});
const ofBios = { RelatedItem: [{ "@odata.id": "/redfish/v1/Systems/system/Bios" }] };

test.each([
  ["bios_active", { bios_active: {}, bmc_active: {} }],
  ["9f3c", { "1a2b": {}, "9f3c": ofBios, "77aa": { ...ofBios, Status: { State: "StandbySpare" } } }],
])("an OpenBMC gets its BIOS with the entry %s as the target", async (id, entries) => {
  const { firmware, host, lab, pass } = await rigOf("openbmc", inventoryOf(entries));
  host.press("force-off", "test");
  await pass(5);
  // The simulated BMC accepts only its own entry.
  await expect(firmware.update(permit("flash"), await image("bios"))).rejects.toThrow("The targets do not fit");
  expect(lab.uploads[0]?.parameters.Targets).toEqual([`${inventory}/${id}`]);
});

test.each([
  [0, { bmc_active: {} }],
  [0, { bios_active: { Updateable: false } }],
  [2, { one: ofBios, other: ofBios }],
])("the plan refuses an OpenBMC with %i updatable BIOS entries", async (count, entries) => {
  const { firmware } = await rigOf("openbmc", inventoryOf(entries));
  await expect(firmware.planUpdate(await image("bios"))).rejects.toThrow(`has ${count} updatable BIOS entries`);
});

test("a GB200 gets its BMC image without a target", async () => {
  const model = "GB200 NVL";
  const { firmware, lab } = await rigOf("openbmc", { "/redfish/v1/Systems/system": { Model: model } });
  await firmware.update(permit("flash"), await image("bmc", { model })).catch(() => undefined);
  expect(lab.uploads[0]?.parameters).toEqual({ Targets: [] });
});

test.each([
  ["SYS-821GE-TNHR", "ME NVRAM SMBIOS OA SETUPCONF SETUPPWD SECBOOTKEY BOOTCONF"],
  ["X13DEM", "SMBIOS OA SETUPCONF SETUPPWD SECBOOTKEY BOOTCONF"],
  ["X12SPO-NTF", "ME NVRAM SMBIOS BOOTCONF"],
])("a Supermicro %s is told to preserve %s", async (model, flags) => {
  const system = { Model: model, Bios: { "@odata.id": "/redfish/v1/Systems/1/Bios" } };
  const { firmware, lab } = await rigOf("supermicro", { "/redfish/v1/Systems/1": system });
  await firmware.update(permit("flash"), await image("bios", { model }));
  const BIOS = Object.fromEntries(flags.split(" ").map((flag) => [`Preserve${flag}`, true]));
  expect(lab.uploads[0]?.parameters.Oem).toEqual({ Supermicro: { BIOS } });
});

async function withoutLicence(paths: RegExp) {
  const rig = await firmwareRig("supermicro");
  const body = { error: { "@Message.ExtendedInfo": [{ MessageId: "SMC.1.0.OemLicenseNotPassed", Message: "DCMS is needed" }] } };
  rig.bmc.intercept = ({ path }) => (paths.test(path) ? { status: 403, body } : undefined);
  return rig;
}
const needsLicence = { hint: expect.stringContaining("Install the licence") };

test("a BMC without the licence for BIOS settings still takes images", async () => {
  const { firmware } = await withoutLicence(/\/Bios/);
  await expect(firmware.bios()).rejects.toMatchObject({ code: "LO_UNSUPPORTED", ...needsLicence });
  expect(await firmware.update(permit("flash"), await image("bios"))).toMatchObject({ did: "sent" });
});

test.each([
  [/\/Bios\/SD/, true],
  [/\/Registries/, undefined],
])("without the licence for %s, settings are read, and a change is refused in the plan", async (paths, isPendingUnknown) => {
  const { firmware } = await withoutLicence(paths);
  const state = await firmware.bios();
  expect([state.attributes.ErrPrompt, state.isPendingUnknown]).toEqual(["Enabled", isPendingUnknown]);
  await expect(firmware.planBios({ ErrPrompt: "Disabled" })).rejects.toMatchObject({ code: "LO_UNSUPPORTED", ...needsLicence });
});

test("tasks that need a licence do not count as none", async () => {
  const { firmware } = await withoutLicence(/\/Tasks/);
  await expect(firmware.tasks()).rejects.toMatchObject({ code: "LO_BMC_REFUSED", ...needsLicence });
});
