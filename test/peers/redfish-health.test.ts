// @module-tag peer

import { readdirSync } from "node:fs";
import { join } from "node:path";
import { describe, expect, test } from "vitest";
import { readingsOf } from "#test/adapters/power/redfish/all-readings.ts";
import { replayed } from "#test/adapters/power/redfish/replayed.ts";
import { readRecording } from "#test/lab/redfish-replay.ts";

// Runs on the recordings of real BMCs in the folder that REDFISH_RECORDINGS names.

const folder = process.env.REDFISH_RECORDINGS ?? "";
const files = folder === "" ? [] : readdirSync(folder).filter((name) => /\.json(\.gz)?$/.test(name));
const critical = { State: "Enabled", Health: "Critical" };

/** The recording, and a client for the first of its systems that can be reset. */
async function open(recording) {
  const [path = ""] = Object.entries(recording.resources).find(([, body]) => body.Actions?.["#ComputerSystem.Reset"]) ?? [];
  return replayed(recording, { expect: { system: path.split("/").at(-1) } });
}

/** One part of each kind that is in its slot, as far as the reading has asked for it. */
function partsIn({ requests, resources }) {
  const asked = requests.flatMap((request) => resources[decodeURIComponent(request.slice(4)).replace(/\/(\?|$)/, "$1")] ?? []);
  const ofType = (type) => asked.filter((body) => String(body["@odata.type"]).endsWith(`.${type}`));
  const all = {
    supply: [...ofType("Power").flatMap((power) => power.PowerSupplies ?? []), ...ofType("PowerSupply")],
    fan: [...ofType("Thermal").flatMap((thermal) => thermal.Fans ?? []), ...ofType("Fan")],
    memory: ofType("Memory"),
    drive: ofType("Drive"),
  };
  return Object.entries(all).flatMap(([kind, parts]) => {
    const part = parts.findLast(({ Status }) => Status?.State !== "Absent");
    return part ? [[kind, part]] : [];
  });
}

describe.skipIf(files.length === 0)("recordings of real BMCs", () => {
  test.each(files)("%s: has a version, keeps its health from hour to hour, and shows a part that fails", async (file) => {
    const { bmc, power } = await open(readRecording(join(folder, file)));
    const first = await power.hardware();
    const parts = partsIn(bmc);
    expect(first.firmware.bmc).toBeDefined();
    // It would keep a fault from ending.
    expect(first.isPartial).toBeUndefined();
    // Two recordings have faulty drives, and their BMCs say so of the whole system too.
    if (first.system === "ok") expect(first.faults).toEqual([]);
    expect(await power.hardware(first)).toEqual(first);
    for (const [, part] of parts) part.Status = critical;
    const { parts: health } = await power.hardware();
    expect(health).toEqual({ ...first.parts, ...Object.fromEntries(parts.map(([kind]) => [kind, "failed"])) });
  });

  test.each(files)("%s: a recording of its replay gives the same readings", async (file) => {
    const { power } = await open(readRecording(join(folder, file)));
    const how = { secrets: [], names: [], onProgress: () => undefined, signal: new AbortController().signal };
    const { cutOff, resources } = await power.record(how);
    expect(cutOff).toBe(0);
    expect(await readingsOf((await open({ resources })).power)).toEqual(await readingsOf(power));
  });
});
