// @module-tag peer

import { readdirSync } from "node:fs";
import { join } from "node:path";
import { describe, expect, test } from "vitest";
import { replayed } from "#test/adapters/power/redfish/replayed.ts";
import { readRecording } from "#test/lab/redfish-replay.ts";

// Runs on the recordings of real BMCs in the folder that REDFISH_RECORDINGS names.

const folder = process.env.REDFISH_RECORDINGS ?? "";
const files = folder === "" ? [] : readdirSync(folder).filter((name) => /\.json(\.gz)?$/.test(name));

describe.skipIf(files.length === 0)("recordings of real BMCs", () => {
  test.each(files)("%s: reports the boot signals that it has", async (file) => {
    const recording = readRecording(join(folder, file));
    const [path = "", system] = Object.entries(recording.resources).find(([, body]) => body.Actions?.["#ComputerSystem.Reset"]) ?? [];
    const { power } = await replayed(recording, { expect: { system: path.split("/").at(-1) } });
    const { values } = await power.bootSignals({ withLog: true });
    expect(values["reset-time"]).toBe(system.LastResetTime ?? undefined);
    expect(values.counter).toBe(system.Oem?.Lenovo?.NumberOfReboots?.toString());
    if (system.Oem?.Lenovo || system.Oem?.Hpe?.PostState) expect(values.stage).toBeDefined();
  });
});
