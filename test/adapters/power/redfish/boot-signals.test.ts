import { expect, onTestFinished, test } from "vitest";
import type { Power } from "#adapters/power/port.ts";
import { createRig } from "./rig.ts";

async function lenovoWith(system: object, others: Record<string, object> = {}): Promise<Power> {
  const rig = await createRig("lenovo");
  onTestFinished(() => rig.close());
  const documents: Record<string, object> = { "/redfish/v1/Systems/1": { PowerState: "On", ...system }, ...others };
  rig.bmc.intercept = ({ path }) => documents[path] && { status: 200, body: documents[path] };
  return rig.power();
}

test.each([
  ["SystemOn_StartingUEFI", true],
  ["SystemRunningInUEFI", true],
  ["SystemRunningInSetup", true],
  ["BootingOSOrInUndetectedOS", false],
  ["OSBooted", false],
])("Lenovo's stage %s counts as booting: %s", async (SystemStatus, booting) => {
  const power = await lenovoWith({ Oem: { Lenovo: { SystemStatus } } });
  expect((await power.activity()).booting).toBe(booting);
});

test.each([
  [{ Oem: { Lenovo: { SystemStatus: "OSBooted", NumberOfReboots: 0 } } }, { stage: "OSBooted", counter: "0" }],
  [{ Oem: { Lenovo: { SystemStatus: "SystemRunningInSetup", NumberOfReboots: 7 } } }, {}],
  [{ BootProgress: { LastState: "None", LastBootTimeSeconds: 93 } }, {}],
  [{ LastResetTime: "2001-01-01T00:00:00Z" }, { "reset-time": "2001-01-01T00:00:00Z" }],
])("the signals of %j", async (system, values) => {
  expect((await (await lenovoWith(system)).bootSignals?.({ withLog: false }))?.values).toEqual(values);
});

test.each([
  ["WrapsWhenFull", "2026-01-02T00:00:00.000Z System CPU Resetting."],
  ["NeverOverWrites", undefined],
])("the newest boot entry of a full log that %s", async (OverWritePolicy, log) => {
  const messages = ["System CPU Resetting.", "System CPU Resetting.", "Successfully logged in."];
  const Members = messages.map((Message, index) => ({ Id: `${index}`, Message, Created: `2026-01-0${index + 1}T00:00:00Z` }));
  const power = await lenovoWith(
    { LogServices: { "@odata.id": "/logs" } },
    {
      "/logs": { Members: [{ "@odata.id": "/logs/SEL" }] },
      "/logs/SEL": { MaxNumberOfRecords: 3, OverWritePolicy, Entries: { "@odata.id": "/entries" } },
      "/entries": { Members, "Members@odata.count": 3 },
    },
  );
  expect((await power.bootSignals?.({ withLog: true }))?.values.log).toBe(log);
});
