import { expect, test } from "vitest";
import { readEvent } from "#adapters/power/ipmi/commands/sel-events.ts";
import { entryOf } from "#adapters/power/redfish/log-entry.ts";

test.each([
  [{ Message: "The chassis is open while the power is off." }, true],
  [{ MessageId: "OpenBMC.0.1.ChassisIntrusionDetected" }, true],
  [{ Message: "The chassis is closed while the power is off." }, undefined],
  [{ MessageId: "OpenBMC.0.1.ChassisIntrusionReset" }, undefined],
  [{ Message: "General Chassis Intrusion", EntryCode: "Deassert" }, undefined],
])("Redfish entry %j says that the chassis was opened: %s", (entry, opened) => expect(entryOf(entry).opened).toBe(opened));

test.each([
  [5, false, true],
  [5, true, undefined],
  [9, false, undefined],
])("IPMI sensor type %i, deasserted %s, says that the chassis was opened: %s", (sensorType, deasserted, opened) => {
  expect(readEvent({ sensorType, deasserted, sensor: 1, eventType: 0x6f, offset: 0 }, new Uint8Array(3)).opened).toBe(opened);
});
