import { expect, test } from "vitest";
import { hasMoved } from "#functions/shared/rules/recovery/evidence.ts";
import { problem } from "#test/lab/redfish-replay.ts";
import { listing, logsOf, ref, sample } from "#test/lab/redfish-samples.ts";
import { permitTo, replayed } from "./replayed.ts";

test.each([
  [{ Links: { ManagedBy: [ref("Managers/iDRAC.Embedded.1")] } }, "TAG0002"],
  [{ Id: "System.Embedded.1" }, "TAG0002"],
  [{ Id: "System.Embedded.1" }, "SAMPLE0001"],
])("a Dell without a manufacturer is known by %j, and matches the serial %s", async (system, serial) => {
  const { bmc, power } = await replayed(sample({ Manufacturer: " ", SKU: "TAG0002", ...system }), { expect: { serial } });
  expect((await power.identity()).serial).toBe("TAG0002");
  await power.off(permitTo("force-off"), "hard");
  expect(bmc.resets).toEqual(["ForceOff"]);
});

test.each(["0200AB00CD01", "0200.ab00.cd01", "02-00-AB-00-CD-01"])(
  "the MAC address %s is read, and a placeholder is not",
  async (MACAddress) => {
    const cards = { Cards: listing("Cards/1"), "Cards/1": { PermanentMACAddress: "000000000000", MACAddress } };
    const { power } = await replayed(sample({ EthernetInterfaces: ref("Cards") }, cards));
    expect((await power.about()).macs).toEqual(["02:00:ab:00:cd:01"]);
  },
);

test.each([
  ["Installed-159-3.1", "BIOS", "3.1"],
  ["Installed-159-3.1__BIOS.Setup.1-1", "BIOS", "3.1"],
  ["2", "System ROM", "3.1"],
  ["2", "Redundant System ROM", undefined],
  ["Available-159-3.1", "BIOS", undefined],
  ["Backup_BIOS", "BIOS", undefined],
])("the inventory entry %s named %s gives the BIOS version %s", async (id, Name, version) => {
  const entries = { "F/Previous-159-1.0": { Name: "BIOS", Version: "1.0" }, [`F/${id}`]: { Name, Version: "3.1" } };
  const recording = sample({ BiosVersion: "" }, { U: { FirmwareInventory: ref("F") }, F: listing(...Object.keys(entries)), ...entries });
  Object.assign(recording.resources["/redfish/v1"], { UpdateService: ref("U") });
  expect((await (await replayed(recording)).power.hardware()).firmware.bios).toBe(version);
});

const withUnlinkedManager = (more: object) =>
  sample(
    { Links: {} },
    {
      Managers: listing("Managers/Fans", "Managers/1"),
      "Managers/Fans": { Id: "Fans" },
      "Managers/1": { LogServices: ref("Managers/1/LogServices"), Actions: { "#Manager.Reset": { target: "/redfish/v1/Reset" } }, ...more },
      ...logsOf("Managers/1", { EventLog: [{ Id: "1", Message: "Fan 2 failed" }] }),
    },
  );

test("the only manager with logs is read, but cannot be reset", async () => {
  const { power } = await replayed(withUnlinkedManager({}));
  expect(await power.eventLog()).toMatchObject([{ message: "Fan 2 failed" }]);
  expect(await power.capabilities()).not.toContain("reset-controller");
});

test("the log of another system's manager is not read", async () => {
  const { power } = await replayed(withUnlinkedManager({ Links: { ManagerForServers: [ref("Systems/2")] } }));
  await expect(power.eventLog()).rejects.toMatchObject({ code: "LO_UNSUPPORTED" });
});

test("boot signals are unknown while the manager fails or is busy", async () => {
  const { bmc, power } = await replayed(sample({ LastResetTime: "2026-01-01T00:00:00Z" }));
  const before = await power.bootSignals({ withLog: false });
  const moved = async () => hasMoved("reset-time", before, await power.bootSignals({ withLog: false }));
  expect(await moved()).toBe(false);
  let status = 500;
  bmc.intercept = ({ url }) => (url.pathname.endsWith("Managers/1") ? problem(status, "InternalError") : undefined);
  expect(await moved()).toBeUndefined();
  status = 503;
  await expect(moved()).rejects.toMatchObject({ code: "LO_BMC_BUSY" });
});
