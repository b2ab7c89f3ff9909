import { expect, test } from "vitest";
import { listing, ref, sample, samples, sampleUuid, systemAt } from "#test/lab/redfish-samples.ts";
import { replayed } from "./replayed.ts";

const ours = { ComputerSystems: [ref("Systems/1")] };
const control = (PowerConsumedWatts) => ({ PowerControl: [{ PowerConsumedWatts }] });

test("the meter of the box is found among the chassis, and then read directly", async () => {
  const { bmc, power } = await replayed(samples["gpu-board"]);
  expect(await power.capabilities()).toContain("power-reading");
  bmc.requests.length = 0;
  expect(await power.powerReading()).toBe(1100);
  expect(bmc.requests).toEqual(["GET /redfish/v1/OfShelf", "GET /redfish/v1/Total"]);
});

test.each([
  [
    "the sensor for the whole machine",
    {
      "Chassis/1": { Sensors: ref("S"), Power: ref("P") },
      P: control(null),
      S: listing("S/PWR_CPU0", "S/PWR_GB1_TOT_HSC", "S/PWR_SYSTEM"),
      "S/PWR_CPU0": { Reading: 1 },
      "S/PWR_GB1_TOT_HSC": { Reading: 2 },
      "S/PWR_SYSTEM": { Reading: 300 },
    },
  ],
  [
    "the board of a box that is missing",
    {
      Chassis: listing("Chassis/1", "Chassis/Board"),
      "Chassis/1": { error: {} },
      "Chassis/Board": { ChassisType: "Card", Power: ref("P"), Links: ours },
      P: control(300),
    },
  ],
  [
    "the power control that is not of a part",
    {
      "Chassis/1": { Power: ref("P") },
      P: { PowerControl: [{ PhysicalContext: "CPUSubsystem", PowerConsumedWatts: 9 }, { PowerConsumedWatts: 300 }] },
    },
  ],
  [
    "the supplies, if the power control reads 0",
    { "Chassis/1": { Power: ref("P") }, P: { ...control(0), PowerSupplies: [{ PowerInputWatts: 100 }, { PowerInputWatts: 200 }] } },
  ],
])("watts come from %s", async (_, more) => {
  expect(await (await replayed(sample({}, more))).power.powerReading()).toBe(300);
});

test("an enclosure with several machines measures none of them", async () => {
  const shared = {
    Systems: listing("Systems/1", "Systems/2"),
    "Systems/2": systemAt("2"),
    "Chassis/1": { Power: ref("P"), Links: { ComputerSystems: [ref("Systems/1"), ref("Systems/2")] } },
    P: control(900),
  };
  const { power } = await replayed(sample({}, shared), { expect: { uuid: sampleUuid } });
  await expect(power.powerReading()).rejects.toMatchObject({ code: "LO_UNSUPPORTED" });
});

test("a meter that reads 0 has no reading, and is asked again without a search", async () => {
  const { at, bmc, power } = await replayed(sample({}, { "Chassis/1": { Power: ref("P") }, P: control(0) }));
  await expect(power.powerReading()).rejects.toMatchObject({ code: "LO_UNSUPPORTED" });
  Object.assign(at("P"), control(80));
  bmc.requests.length = 0;
  expect([await power.powerReading(), bmc.requests]).toEqual([80, ["GET /redfish/v1/P"]]);
});

const wattsOf = async (system, more) => (await replayed(sample(system, more))).power.powerReading().catch(({ code }) => code);

test("a sled does not get the draw of the enclosure that it links to", async () => {
  const links = { Links: { Chassis: [ref("Chassis/Box"), ref("Chassis/1")] } };
  const box = {
    "Chassis/Box": { ChassisType: "Enclosure", Power: ref("All"), Links: { Contains: [ref("Chassis/1")] } },
    All: control(2400),
  };
  expect(await wattsOf(links, { ...box, "Chassis/1": { ChassisType: "Sled", Power: ref("P") }, P: control(300) })).toBe(300);
  expect(await wattsOf(links, { ...box, "Chassis/1": { ChassisType: "Sled" } })).toBe("LO_UNSUPPORTED");
});

test("a later power control counts, unless its name is that of a part", async () => {
  const PowerControl = [{ Name: "Limit" }, { Name: "CPU Sub-system Power", PowerConsumedWatts: 90 }, { PowerConsumedWatts: 300 }];
  expect(await wattsOf({}, { "Chassis/1": { Power: ref("P") }, P: { PowerControl } })).toBe(300);
});

test.each([
  ["Enabled", "LO_UNSUPPORTED"],
  ["Absent", 150],
])("one of two supplies is %s and has no reading: %s", async (State, watts) => {
  const supplies = { A: { Metrics: ref("M") }, M: { InputPowerWatts: { Reading: 150 } }, B: { Status: { State, Health: "OK" } } };
  const chassis = { "Chassis/1": { PowerSubsystem: ref("S") }, S: { PowerSupplies: ref("L") }, L: listing("A", "B") };
  expect(await wattsOf({}, { ...chassis, ...supplies })).toBe(watts);
});

const statistics = { MaxConsumedWatts: 160, AverageConsumedWatts: 150 };
test.each([
  ["the sum of shared supplies", 700, statistics, 150],
  ["nearly that sum", 690, statistics, 150],
  ["that sum, without an average", 700, { MaxConsumedWatts: 160 }, "LO_UNSUPPORTED"],
  ["nothing but shared supplies", 0, statistics, 150],
  ["a peak that is not the sum", 400, statistics, 400],
  ["the sum of its own supplies", 700, { MaxConsumedWatts: 650, AverageConsumedWatts: 150 }, 700],
  ["empty statistics", 700, { MaxConsumedWatts: 0, AverageConsumedWatts: 0 }, 700],
])("a node that reports %s gets only its own watts", async (_, PowerConsumedWatts, PowerMetrics, watts) => {
  const supply = { LastPowerOutputWatts: 350, PowerInputWatts: 380 };
  const P = { PowerControl: [{ PowerConsumedWatts, PowerMetrics }], PowerSupplies: [supply, supply] };
  expect(await wattsOf({}, { "Chassis/1": { Power: ref("P") }, P })).toBe(watts);
});

test.each(["Node", "Total Power"])("a power sensor is found by its name %s", async (Name) => {
  const sensors = {
    "S/1": { Name, ReadingType: "Voltage", Reading: 48 },
    "S/Regulator0OutputPower": { Name: "Converter", ReadingType: "Power", Reading: 700 },
    "S/Regulator0InputPower": { Name, ReadingType: "Power", Reading: 300 },
  };
  expect(await wattsOf({}, { "Chassis/1": { Sensors: ref("S") }, S: listing(...Object.keys(sensors)), ...sensors })).toBe(300);
});

test.each([
  ["Blade", 300],
  ["Enclosure", "LO_UNSUPPORTED"],
])("without links, a chassis of type %s with the system's id gives %s", async (ChassisType, watts) => {
  const chassis = { "Chassis/2": { ChassisType: "Blade", Power: ref("Other") }, "Chassis/1": { ChassisType, Power: ref("P") } };
  const resources = { Chassis: listing(...Object.keys(chassis)), ...chassis, Other: control(500), P: control(300) };
  expect(await wattsOf({ Links: {} }, resources)).toBe(watts);
});
