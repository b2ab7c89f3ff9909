import { afterEach, describe, expect, test, vi } from "vitest";
import { entryOf, powerMeaning } from "#adapters/power/redfish/log-entry.ts";
import { type PersonalityName, personalities } from "#test/lab/redfish-personalities.ts";
import { createRig, type Rig } from "./rig.ts";

let rig: Rig | undefined;
afterEach(async () => {
  await rig?.close();
  rig = undefined;
});
const makers = Object.keys(personalities) as PersonalityName[];
const on = (path: string, body: object) => (from: Rig) => {
  from.bmc.intercept = (request) => (request.path === path ? { status: 200, body } : undefined);
};

test("the serials of GPUs are read from the processors that have a uuid too", async () => {
  rig = await createRig("dell");
  const power = rig.power();
  expect(await power.gpus?.()).toEqual([]);
  const processors: Record<string, object> = {
    "/p/cpu": { ProcessorType: "CPU", UUID: "a", SerialNumber: "1111" },
    "/p/1": { ProcessorType: "GPU", UUID: "b", SerialNumber: "1654922004271" },
    "/p/2": { ProcessorType: "GPU", UUID: "c", SerialNumber: "N/A" },
  };
  const documents: Record<string, object> = {
    "/redfish/v1/Systems/System.Embedded.1": { UUID: rig.host.identity.uuid, Processors: { "@odata.id": "/redfish/v1/p" } },
    "/redfish/v1/p": { Members: Object.keys(processors).map((path) => ({ "@odata.id": `/redfish/v1${path}` })) },
  };
  rig.bmc.intercept = ({ path }) => {
    const body = documents[path] ?? processors[path.replace("/redfish/v1", "")];
    return body && { status: 200, body };
  };
  expect(await power.gpus?.()).toEqual([{ uuid: "b", serial: "1654922004271" }]);
});

describe("power meters", () => {
  const chassis = "/redfish/v1/Chassis/System.Embedded.1";

  test.each([
    ["EnvironmentMetrics", { PowerWatts: { Reading: 231.5 } }, 231.5],
    ["Power", { PowerControl: [{ PowerConsumedWatts: "180" }] }, 180],
    ["Power", { PowerControl: { PowerConsumedWatts: 90 } }, 90],
  ])("are read from %s: %j", async (name, body, watts) => {
    rig = await createRig("dell");
    rig.bmc.intercept = ({ path }) => {
      if (path === chassis) return { status: 200, body: { [name]: { "@odata.id": `${chassis}/M` } } };
      return path === `${chassis}/M` ? { status: 200, body } : undefined;
    };
    expect(await rig.power().powerReading()).toBe(watts);
  });

  test("are replaced by the total input of the power supplies if there are none", async () => {
    rig = await createRig("dell");
    const ref = (path: string) => ({ "@odata.id": `${chassis}${path}` });
    const docs: Record<string, object> = {
      [chassis]: { PowerSubsystem: ref("/PS"), EnvironmentMetrics: ref("/gone") },
      [`${chassis}/PS`]: { PowerSupplies: ref("/PS/All") },
      [`${chassis}/PS/All`]: { Members: [ref("/PS/1"), ref("/PS/2")] },
      [`${chassis}/PS/1`]: { Metrics: ref("/PS/1/M") },
      [`${chassis}/PS/2`]: { Metrics: ref("/PS/2/M") },
      [`${chassis}/PS/1/M`]: { InputPowerWatts: { Reading: 100 } },
      [`${chassis}/PS/2/M`]: { InputPowerWatts: { Reading: 120 } },
    };
    rig.bmc.intercept = ({ path }) => (docs[path] ? { status: 200, body: docs[path] } : undefined);
    expect(await rig.power().powerReading()).toBe(220);
  });

  test("are not declared and cause a typed error if there is nothing to read", async () => {
    rig = await createRig("dell");
    on(chassis, {})(rig);
    const power = rig.power();
    expect(await power.capabilities()).not.toContain("power-reading");
    await expect(power.powerReading()).rejects.toMatchObject({ code: "LO_UNSUPPORTED" });
  });
});

describe("activity", () => {
  test.each(makers)("%s reports when it boots and when it has booted", async (maker) => {
    rig = await createRig(maker);
    const { host } = rig;
    const power = rig.power();
    expect((await power.activity()).booting).toBe(false);
    host.press("reset", "finger");
    expect((await power.activity()).booting).toBe(true);
    await vi.waitFor(() => expect(host.posting()).toBe(false), { timeout: 60_000 });
    expect((await power.activity()).booting).toBe(false);
  });

  test.each(["OEM", "OSBootStarted", "None", ""])("%j counts as no boot progress", async (LastState) => {
    rig = await createRig("lenovo");
    on("/redfish/v1/Systems/1", { PowerState: "On", BootProgress: { LastState } })(rig);
    expect(await rig.power().activity()).not.toHaveProperty("booting");
  });

  test.each([
    ["UpdateService", { Status: { State: "Updating" } }],
    [
      "TaskService/Tasks",
      { Members: [{ "@odata.id": "/x", TaskState: "Running", Name: "T", Payload: { TargetUri: "/redfish/v1/UpdateService" } }] },
    ],
  ])("finds a firmware update in %s", async (where, body) => {
    rig = await createRig("lenovo");
    on(`/redfish/v1/${where}`, body)(rig);
    expect((await rig.power().activity()).firmwareUpdate).toBe(true);
  });
});

describe("proof of a reset", () => {
  const system = "/redfish/v1/Systems/1";
  test.each([0, 93])("is never LastBootTimeSeconds, which is a duration: %i", async (LastBootTimeSeconds) => {
    rig = await createRig("supermicro");
    on(system, { BootProgress: { LastState: "OSRunning", LastBootTimeSeconds } })(rig);
    expect(await rig.power().lastReset()).toBeUndefined();
    expect(await rig.power().capabilities()).not.toContain("last-reset");
  });

  test("is missing if the firmware has none", async () => {
    rig = await createRig("dell");
    expect(await rig.power().lastReset()).toBeUndefined();
  });
});

describe("light", () => {
  test("turns off by itself when its time is over", async () => {
    rig = await createRig("dell");
    const { bmc } = rig;
    await rig.power().identify(2);
    const said = () => bmc.requests.filter(({ method }) => method === "PATCH").map(({ body }) => body);
    expect(said()).toEqual([{ LocationIndicatorActive: true }]);
    await vi.waitFor(() => expect(said()).toEqual([{ LocationIndicatorActive: true }, { LocationIndicatorActive: false }]), {
      timeout: 60_000,
    });
  });

  test("makes IndicatorLED blink, or turns it on if it cannot blink", async () => {
    rig = await createRig("hpe");
    on("/redfish/v1/Systems/1/", { IndicatorLED: "Off", "IndicatorLED@Redfish.AllowableValues": ["Lit", "Off"] })(rig);
    const { bmc } = rig;
    bmc.intercept = (
      (inner) => (request) =>
        request.method === "GET" ? inner?.(request) : undefined
    )(bmc.intercept);
    await rig.power().identify(60);
    expect(bmc.requests.at(-1)).toMatchObject({ method: "PATCH", body: { IndicatorLED: "Lit" } });
  });
});

describe("log", () => {
  test.each([
    ["AC power lost.", "ac-lost"],
    ["AC Power Restored", "ac-restored"],
    ["Power supply 1: AC input lost.", undefined],
    ["PSU1 AC lost", undefined],
    ["The power button was pressed.", "button"],
    ["The system was powered off.", "turned-off"],
    ["OpenBMC.0.1.DCPowerOff Host system DC power is off.", "turned-off"],
    ["OpenBMC.0.1.DCPowerOn Host system DC power is on.", "turned-on"],
    ["Server power restored.", "turned-on"],
    ["Server power removed.", "turned-off"],
    ["Power restored to iLO.", "ac-restored"],
    ["Fan 3 failed", undefined],
    ["", undefined],
  ])("reads %j as %s", (message, meaning) => {
    expect(powerMeaning(message)).toBe(meaning);
  });

  test("ignores a date from before the BMC's clock was set", () => {
    expect(entryOf({ Message: "x", Created: "1970-01-01T00:00:12Z", Severity: "OK" })).toEqual({ severity: "ok", message: "x" });
    expect(entryOf({ Message: "x", Created: "2026-03-01T10:00:00+02:00" })).toMatchObject({
      at: "2026-03-01T08:00:00.000Z",
      severity: "unknown",
    });
  });

  const entry = (Id: string, Created?: string) => ({ Id, Message: `entry ${Id}`, ...(Created ? { Created } : {}) });
  const day = (date: number) => `2026-01-${date}T00:00:00Z`;
  test.each([
    ["newest first", [entry("3", day(13)), entry("2", day(12)), entry("1", day(11))]],
    ["oldest first", [entry("1", day(11)), entry("2", day(12)), entry("3", day(13))]],
    ["sorted by name", [entry("2", day(12)), entry("3", day(13)), entry("1", day(11))]],
    ["newest first, the clock lost at the end", [entry("3"), entry("2", day(12)), entry("1", day(11))]],
    ["oldest first, the clock lost at the end", [entry("1", day(11)), entry("2", day(12)), entry("3", "1970-01-01T00:00:00Z")]],
  ])("sorts entries that come %s", async (_, Members) => {
    rig = await createRig("dell");
    on("/redfish/v1/Managers/iDRAC.Embedded.1/LogServices/Sel/Entries", { Members })(rig);
    expect((await rig.power().eventLog()).map(({ message }) => message)).toEqual(["entry 1", "entry 2", "entry 3"]);
  });

  test("causes a typed error if there is none", async () => {
    rig = await createRig("dell");
    on("/redfish/v1/Managers/iDRAC.Embedded.1", {})(rig);
    await expect(rig.power().eventLog()).rejects.toMatchObject({ code: "LO_UNSUPPORTED" });
  });

  test("reads only the newest entries if the log has only links", async () => {
    rig = await createRig("hpe");
    for (let press = 0; press < 12; press += 1) rig.host.mains(press % 2 === 1);
    rig.asked();
    const entries = await rig.power().eventLog({ limit: 3 });
    expect(entries).toHaveLength(3);
    const read = rig.asked().filter((line) => /Entries\/\d+/.test(line));
    expect(read.map((line) => Number(/(\d+)\/$/.exec(line)?.[1]))).toEqual([11, 12, 13]);
  });
});
