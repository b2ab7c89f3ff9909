import { expect, onTestFinished, test } from "vitest";
import { personalities } from "#test/lab/redfish-personalities.ts";
import { problem } from "#test/lab/redfish-replay.ts";
import { listing, ref, systemAt } from "#test/lab/redfish-samples.ts";
import { extended } from "./extended.ts";
import { replayed } from "./replayed.ts";
import { createRig } from "./rig.ts";

const status = (Health, State = "Enabled", more = {}) => ({ Status: { State, Health, ...more } });
const healthy = { supply: "ok", fan: "ok", memory: "ok", drive: "ok" };
const read = async (more) => (await replayed(extended(more))).power.hardware();

test.each(Object.keys(personalities))("%s: names the faulty parts, and needs few requests while there are none", async (personality) => {
  const rig = await createRig(personality);
  onTestFinished(() => rig.close());
  const power = rig.power();
  const first = await power.hardware();
  const firmware = { bios: rig.host.bios, bmc: personalities[personality].firmware };
  expect(first).toEqual({ firmware, parts: healthy, system: "ok", faults: [] });
  rig.asked();
  expect(await power.hardware(first)).toEqual(first);
  expect(rig.asked().length).toBeLessThanOrEqual(6);

  rig.host.faults.parts.set("PSU2", "failed").set("FAN1", "degraded").set("DIMM_B1", "failed").set("Disk0", "degraded");
  const faulty = await power.hardware(first);
  expect(faulty.parts).toEqual({ supply: "failed", fan: "degraded", memory: "failed", drive: "degraded" });
  expect(faulty.faults.map(({ name, raw }) => `${name} ${raw}`)).toEqual([
    "PSU2 Critical",
    "FAN1 Warning",
    "DIMM_B1 Critical",
    "Disk0 Warning",
  ]);
  rig.host.faults.parts.clear();
  expect(await power.hardware(faulty)).toEqual(first);
});

test.each([
  ["an empty bay with a warning", status("Warning", "Absent"), "ok"],
  ["a spare", status("OK", "StandbyOffline"), "ok"],
  ["no status", {}, "unknown"],
  ["a null", status(null), "unknown"],
  ["a word that nobody knows", status("Fine"), "unknown"],
  ["offline with its last health", status("OK", "UnavailableOffline"), "unknown"],
  ["offline and critical", status("Critical", "UnavailableOffline"), "failed"],
  ["a predicted failure of an empty slot", { Status: { State: "Enabled" }, Model: "", FailurePredicted: true }, "unknown"],
  ["a predicted failure", { ...status("OK"), FailurePredicted: true }, "degraded"],
  ["a status of another type", { Status: ["OK"] }, "unknown"],
])("beside a healthy part, %s", async (_, part, health) => {
  const { parts } = await read({ "Chassis/1": { Power: ref("P") }, P: { PowerSupplies: [status("OK"), part] } });
  expect(parts.supply).toBe(health);
});

test("a BMC that lists no parts, or only empty slots, knows nothing", async () => {
  expect(await read({ "Chassis/1": { Thermal: ref("T") }, T: { Fans: [status("OK", "Absent")] } })).toEqual({
    firmware: { bmc: "1.0" },
    parts: { supply: "unknown", fan: "unknown", memory: "unknown", drive: "unknown" },
    system: "unknown",
    faults: [],
  });
});

const memory = {
  "Systems/1": { Memory: ref("M"), MemorySummary: status("OK", "Enabled", { HealthRollup: "OK" }) },
  M: { ...listing("M/1"), "Members@odata.nextLink": "/redfish/v1/M?$skip=1" },
  "M?$skip=1": listing("M/2", "M/3"),
  "M/1": status("OK"),
  "M/2": { CapacityMiB: 0 },
  "M/3": { DeviceLocator: "B2", SerialNumber: "77", ...status("Critical") },
};

test("finds a failed module on a later page, below a roll-up that says OK, and does not forget it", async () => {
  const { power } = await replayed(extended(memory));
  const first = await power.hardware();
  expect(first.faults).toEqual([{ kind: "memory", health: "failed", name: "B2", serial: "77", raw: "Critical" }]);
  expect(await power.hardware(first)).toEqual(first);
});

test.each([404, 401, 403, 500, 503])("a resource that answers %i costs only its own reading", async (code) => {
  const { power, bmc } = await replayed(
    extended({ ...memory, "Chassis/1": { Power: ref("P"), Thermal: ref("T") }, P: {}, T: { Fans: [status("OK")] } }),
  );
  bmc.intercept = ({ url }) => (/\/(P|M\/3)$/.test(url.pathname) ? problem(code, "GeneralError") : undefined);
  expect((await power.hardware()).parts).toMatchObject({ supply: "unknown", fan: "ok", memory: "unknown" });
});

test.each(["basic", "session"])("a part that is denied with 401 neither stops nor repeats a %s login", async (auth) => {
  const { bmc, power } = await replayed(extended(memory), { auth });
  bmc.intercept = ({ url }) => (url.pathname.endsWith("/M/1") ? problem(401, "AccessDenied") : undefined);
  expect((await power.hardware()).parts.memory).toBe("failed");
  expect((await power.state()).state).toBe("on");
  expect(bmc.requests.filter((one) => one.startsWith("POST"))).toHaveLength(auth === "basic" ? 0 : 1);
});

test("a password that is changed during a reading is tried twice, and then no more", async () => {
  const { bmc, power } = await replayed(extended(memory), { auth: "basic" });
  let refused = 0;
  bmc.intercept = ({ url }) => (refused > 0 || url.pathname.endsWith("/M/1") ? problem(401, `Denied${++refused}`) : undefined);
  await expect(power.hardware()).rejects.toMatchObject({ code: "LO_BMC_AUTH" });
  await expect(power.state()).rejects.toMatchObject({ code: "LO_BMC_LOCKED" });
  expect(refused).toBe(2);
});

test("a session that ends during a reading costs nothing", async () => {
  const { bmc, power } = await replayed(extended(memory));
  let ended: unknown;
  bmc.intercept = ({ headers, url }) => {
    if (url.pathname.endsWith("/M/3")) ended ??= headers["x-auth-token"];
    return ended && headers["x-auth-token"] === ended ? problem(401, "NoValidSession") : undefined;
  };
  expect((await power.hardware()).faults).toHaveLength(1);
});

test("a BMC that refuses $expand is asked without, and one that expands is asked for no member", async () => {
  const expands = { "": { ProtocolFeaturesSupported: { ExpandQuery: { Levels: true } } }, ...memory };
  const { power, bmc } = await replayed(extended(expands));
  bmc.resources["/redfish/v1/M?$expand=.($levels=1)"] = { Members: [{ ...ref("M/3"), ...memory["M/3"] }] };
  expect((await power.hardware()).parts.memory).toBe("failed");
  expect(bmc.requests.filter((one) => one.includes("/M/"))).toEqual([]);
  bmc.intercept = ({ url }) => (url.search.includes("expand") ? problem(400, "QueryNotSupported") : undefined);
  expect((await power.hardware()).parts.memory).toBe("failed");
});

test("a part that two schemas list is one fault, and the newer schema counts where the older one says nothing", async () => {
  const { faults } = await read({
    "Chassis/1": { Power: ref("P"), PowerSubsystem: ref("PS"), Thermal: ref("T"), ThermalSubsystem: ref("TS") },
    P: { PowerSupplies: ["OK", "Critical"].map((health, MemberId) => ({ Name: "Bay", MemberId: `${MemberId}`, ...status(health) })) },
    PS: { PowerSupplies: ref("PS/all") },
    "PS/all": listing("PS/2"),
    "PS/2": { Name: "Supply 2", ...status("Critical") },
    T: {},
    TS: { Fans: ref("TS/all") },
    "TS/all": listing("TS/1"),
    "TS/1": { Name: "Fan", Location: { PartLocation: { ServiceLabel: "Fan 1A" } }, ...status("Warning") },
  });
  expect(faults.map(({ kind, name }) => `${kind} ${name}`)).toEqual(["supply Bay 1", "fan Fan 1A"]);
});

test("a lost redundancy and a failed controller are faults, although every part is healthy", async () => {
  const { faults } = await read({
    "Systems/1": { Storage: ref("S") },
    "Chassis/1": { Power: ref("P"), Thermal: ref("T") },
    P: { PowerSupplies: [status("OK"), status(null, "Absent")], Redundancy: [status("Critical")] },
    T: { Fans: [status("OK")], Redundancy: [status("Critical", "Disabled")] },
    S: listing("S/1"),
    "S/1": { Name: "RAID", Drives: [ref("D")], ...status("OK", "Enabled", { HealthRollup: "Critical" }) },
    D: status("OK"),
  });
  expect(faults).toEqual([
    { kind: "supply", health: "degraded", raw: "redundancy Critical" },
    { kind: "drive", health: "failed", name: "RAID", raw: "Critical" },
  ]);
});

const drive = { Name: "Disk 3", ...status("Critical") };
test.each(
  Object.entries({
    SimpleStorage: { "Systems/1": { SimpleStorage: ref("S") }, S: listing("S/1"), "S/1": { Devices: [drive] } },
    "a second chassis": {
      Chassis: listing("Chassis/1", "Chassis/2"),
      "Chassis/2": { Drives: ref("S") },
      S: listing("D"),
    },
    "the links of its chassis": { "Chassis/1": { Links: { Drives: [ref("D")] } } },
    "HPE's SmartStorage": {
      "Systems/1": { Oem: { Hpe: { Links: { SmartStorage: ref("S") } } } },
      S: { Links: { ArrayControllers: ref("S/all") } },
      "S/all": listing("S/1"),
      "S/1": { Links: { PhysicalDrives: ref("S/1/all") } },
      "S/1/all": listing("D"),
    },
  }),
)("finds a drive in %s", async (_, resources) => {
  expect((await read({ ...resources, D: drive })).faults).toEqual([{ kind: "drive", health: "failed", name: "Disk 3", raw: "Critical" }]);
});

test("a node of a blade has the supplies that it shares, and not its neighbour's fans", async () => {
  const holds = (...ids) => ({ Links: { ComputerSystems: ids.map((id) => ref(`Systems/${id}`)) } });
  const blade = extended({
    Systems: listing("Systems/1", "Systems/2"),
    "Systems/2": systemAt("2"),
    Chassis: listing("Chassis/1", "Chassis/2", "Chassis/Box"),
    "Chassis/2": { Thermal: ref("T"), ...holds(2) },
    "Chassis/Box": { Power: ref("P"), ...holds(1, 2) },
    T: { Fans: [status("Critical")] },
    P: { PowerSupplies: [status("Warning")] },
  });
  const { power } = await replayed(blade, { expect: { system: "1" } });
  expect((await power.hardware()).parts).toMatchObject({ supply: "degraded", fan: "unknown" });
});

test("takes versions from the firmware inventory where system and manager have none", async () => {
  const { firmware } = await read({
    "": { UpdateService: ref("U") },
    "Managers/1": { FirmwareVersion: " " },
    U: { FirmwareInventory: ref("U/all") },
    "U/all": listing("U/0.BIOS", "U/1.BIOS", "U/1.VBIOS", "U/BMC"),
    "U/0.BIOS": { Version: "of the neighbour" },
    "U/1.BIOS": { Version: "1.6" },
    "U/BMC": { Version: "2.0" },
  });
  expect(firmware).toEqual({ bios: "1.6", bmc: "2.0" });
});

test("keeps few and short texts, without control characters", async () => {
  const evil = `\u001b[2J\n${"x".repeat(5000)}`;
  const Fans = Array.from({ length: 40 }, () => ({ Name: evil, SerialNumber: evil, ...status("Critical", evil) }));
  const found = await read({ "Systems/1": { BiosVersion: evil }, "Chassis/1": { Thermal: ref("T") }, T: { Fans } });
  expect(found.faults).toHaveLength(16);
  expect(JSON.stringify(found)).not.toMatch(/\\u001b|\\n|x{81}/);
});

test("a supply without input is degraded, although it calls itself healthy", async () => {
  const { faults } = await read({
    "Chassis/1": { PowerSubsystem: ref("S") },
    S: { PowerSupplies: ref("L") },
    L: listing("A"),
    A: { Name: "PSU1", LineInputStatus: "LossOfInput", ...status("OK") },
  });
  expect(faults).toEqual([{ kind: "supply", health: "degraded", name: "PSU1", raw: "LossOfInput" }]);
});

test("the drives to install on leave out empty bays, drives without a serial and members of a RAID volume", async () => {
  const { power } = await replayed(
    extended({
      "Systems/1": { Storage: ref("S") },
      S: { Members: [ref("C")] },
      C: { Drives: ["D0", "D1", "D2", "D3"].map((path) => ref(path)), Volumes: ref("V") },
      V: { Members: [ref("V0"), ref("V1")] },
      V0: { VolumeType: "RawDevice", Links: { Drives: [ref("D0")] } },
      V1: { RAIDType: "RAID1", Links: { Drives: [ref("D1")] } },
      D0: { SerialNumber: " S0  ", Model: "SSD", CapacityBytes: 480e9 },
      D1: { SerialNumber: "S1" },
      D2: { SerialNumber: "N/A", ...status("OK", "Absent") },
      D3: { SerialNumber: null },
    }),
  );
  expect(await power.drives()).toEqual([{ serial: "S0", model: "SSD", size: 480e9 }]);
});
