import { expect, test } from "vitest";
import { entryOf } from "#adapters/power/redfish/log-entry.ts";
import { problem } from "#test/lab/redfish-replay.ts";
import { logsOf, sample, samples } from "#test/lab/redfish-samples.ts";
import { replayed } from "./replayed.ts";

const entry = (id, second, Message = `entry ${id}`) => ({
  Id: String(id),
  Created: new Date(Date.UTC(2026, 2, 1, 0, 0, second)).toISOString(),
  Message,
});
const withLogs = (logs, more = {}) => replayed(sample({}, { ...logsOf("Managers/1", logs), ...more }));
const messages = async (power, limit = 32) => (await power.eventLog({ limit })).map(({ message }) => message);
const entries = "Managers/1/LogServices/SEL/Entries";

test("the log of the hardware gets the events of power from the other logs, without their logins", async () => {
  const logins = Array.from({ length: 100 }, (_, index) => entry(index + 2, 300 + index, "Login"));
  const { bmc, power } = await withLogs({
    AuditLog: [entry(1, 200, "Server power restored."), ...logins],
    SEL: [entry(1, 100, "Fan 1 failed"), entry(2, 250, "AC lost")],
    Copy: [entry(7, 250, "AC lost")],
    Journal: [entry(1, 1, "powered on")],
  });
  expect(await messages(power, 3)).toEqual(["Fan 1 failed", "Server power restored.", "AC lost"]);
  expect(bmc.requests.join()).not.toContain("Journal");
});

test("a log that is missing costs only its own entries, and one that fails is not taken for empty", async () => {
  const { bmc, power } = await withLogs({ SEL: [entry(1, 1)], EventLog: [entry(2, 2)] });
  bmc.intercept = ({ url }) => (url.pathname.endsWith("SEL") ? problem(404, "ResourceMissingAtURI") : undefined);
  expect(await messages(power)).toEqual(["entry 2"]);
  bmc.intercept = ({ url }) => (url.pathname.endsWith("Entries") ? problem(500, "InternalError") : undefined);
  await expect(messages(power)).rejects.toMatchObject({ code: "LO_BMC_REFUSED" });
});

test("a node of a blade finds its manager's log, without the other node's power", async () => {
  const { power } = await replayed(samples.blade, { expect: { system: "Node1" } });
  expect((await power.eventLog()).map((one) => one.power)).toEqual(["turned-off"]);
});

test.each([
  [{ "Members@odata.nextLink": `/redfish/v1/${entries}?$skip=1` }, "?$skip=1"],
  [{ "@odata.nextLink": `https://elsewhere/redfish/v1/${entries}?$skiptoken=1` }, "?$skiptoken=1"],
  [{ "Members@odata.nextLink": "?$skip=1" }, "?$skip=1"],
  [{ "Members@odata.nextLink": "Entries?$skip=1" }, "?$skip=1"],
  [{ "Members@odata.nextLink": { "@odata.id": `/redfish/v1/${entries}?p=2` } }, "?p=2"],
  [{ links: { NextPage: { page: 2, count: 1 } } }, "?page=2"],
  [{ "Members@odata.count": 2 }, "?$skip=1"],
])("the next page is read after %j", async (first, query) => {
  const pages = { [entries]: { Members: [entry(1, 1)], ...first }, [entries + query]: { Members: [entry(2, 2)] } };
  expect(await messages((await withLogs({ SEL: [] }, pages)).power, 1)).toEqual(["entry 2"]);
});

test("a page that is missing, or is the first again, ends the log", async () => {
  const page = { Members: [entry(1, 1)], "Members@odata.count": 9 };
  for (const pages of [
    { [entries]: { ...page, "@odata.nextLink": "/redfish/v1/Gone" } },
    { [entries]: page, [`${entries}?$skip=1`]: page },
  ]) {
    expect(await messages((await withLogs({ SEL: [] }, pages)).power)).toEqual(["entry 1"]);
  }
});

test.each([
  ["a clock that is set back by seconds", [entry(1, 20, "a"), entry(2, 11, "b"), entry(3, 12, "c")]],
  ["a clock that is set back by hours", [entry(1, 9000, "a"), entry(2, 9900, "b"), entry(3, 12, "c")]],
  ["numbers that wrap around", [entry(65_534, 100, "a"), entry(65_535, 200, "b"), entry(1, 300, "c")]],
  ["the newest as number 1", [entry(1, 300, "c"), entry(2, 200, "b"), entry(3, 100, "a")]],
  ["numbers that are sorted as text", [entry(10, 1, "b"), entry(100, 1, "c"), entry(9, 1, "a")]],
  ["ids that are no numbers", [entry("x", 2, "b"), entry("y", 3, "c"), entry("z", 1, "a")]],
])("entries keep their true order with %s", async (_, SEL) => {
  expect(await messages((await withLogs({ SEL })).power)).toEqual(["a", "b", "c"]);
});

test.each([
  ["[PWR-0020] First AC Power on", "ac-restored", undefined],
  ["The power state of resource /redfish/v1/Systems/Self has changed to type On", "turned-on", undefined],
  ["The system was power cycled successfully.", "turned-on", undefined],
  ["System is turning off.", "turned-off", undefined],
  ["Power Unit: AC lost - Deasserted", "ac-restored", undefined],
  ["PS2 Status, AC lost", undefined, undefined],
  ["Power supply 1 is powered off.", undefined, undefined],
  ["Failed to power on the server.", undefined, undefined],
  ["BMC reset due to Power On Reset", "ac-restored", undefined],
  ["The iDRAC firmware was rebooted with the following reason: ac.", "ac-restored", undefined],
  ["Host system DC power is off", "turned-off", undefined],
  ["The power state of the resource 'x' has changed to state 'On'.", "turned-on", undefined],
  ["ACPI Power State: S0/G0: working", "turned-on", undefined],
  ["The chassis is closed while the power is on.", undefined, undefined],
  ["GPU 3 powered off", undefined, undefined],
  ["It is too hot, and the server will power off", undefined, undefined],
  ["Power button override disabled", undefined, undefined],
  ["Power loss protection of drive 3 has failed", undefined, undefined],
  ["The server chassis hood is currently not installed.", undefined, true],
  ["Power-On Self-Test is complete", undefined, undefined],
  ["Intrusion Alert Hardware installed.", undefined, undefined],
  ["The server chassis hood was removed prior to this power on.", undefined, true],
])("%j means %s, opened %s", (Message, power, opened) => {
  const read = entryOf({ Message });
  expect([read.power, read.opened]).toEqual([power, opened]);
});

const sel = (SensorType, Message, EntryCode = "Assert") => ({ SensorType, Message, EntryCode, SensorNumber: 12 });
test.each([
  [sel("Memory", "0x01FFFF"), { message: "Memory sensor 12: uncorrectable memory error" }],
  [sel("PowerUnit", "0x04FFFF"), { message: "PowerUnit sensor 12: AC lost", power: "ac-lost" }],
  [sel("PowerUnit", "0x04FFFF", "Deassert"), { power: "ac-restored" }],
  [sel("Physical Chassis Security", "0x00FFFF"), { opened: true }],
  [sel("Temperature", "OpenBMC.0.1", "Deassert"), { message: "Temperature sensor 12: deasserted" }],
  [sel("Fan", "0x52FFFF", "Lower Critical - going low"), { message: "Fan sensor 12: Lower Critical - going low (0x52FFFF)" }],
  [{ MessageId: "Events.1.0.ServerPoweredOff" }, { message: "Server Powered Off", power: "turned-off" }],
])("an entry without words gets some: %j", (given, read) => {
  expect(entryOf(given)).toMatchObject(read);
});

test.each([
  problem(400, "QueryParameterOutOfRange"),
  { status: 200, body: { Members: [], "Members@odata.count": 1, "@odata.nextLink": "?$skip=1" } },
])("a page after all members ends the log, whatever it is: %#", async (answer) => {
  const page = { Members: [entry(1, 1)], "Members@odata.count": 1, "@odata.nextLink": "?$skip=1" };
  const { bmc, power } = await withLogs({ SEL: [] }, { [entries]: page });
  bmc.intercept = ({ url }) => (url.search ? answer : undefined);
  expect(await messages(power)).toEqual(["entry 1"]);
});
