// @module-tag peer
import { readdirSync, readFileSync } from "node:fs";
import { join } from "node:path";
import { gunzipSync } from "node:zlib";
import { describe, expect, test } from "vitest";
import { pauseAfterRefusal } from "#events";
import { permitTo, replayed } from "#test/adapters/power/redfish/replayed.ts";
import { readTranscript } from "#test/hardware/folder.ts";
import { replay } from "#test/hardware/replay.ts";
import { readRecording } from "#test/lab/redfish-replay.ts";
import { namedPeer } from "./peer.ts";

// Runs on the exchanges with bmcweb and HPE's iLO emulator in the folder that OPENBMC_RECORDINGS names.

const folder = namedPeer("OPENBMC_RECORDINGS") ?? "";
const transcripts = folder ? readdirSync(folder).filter((name) => name.endsWith(".json")) : [];

/** bmcweb as it was at the first exchange that `isLast` accepts. That exchange is repeated as it was recorded. */
async function bmcwebAt(name: string, isLast) {
  const lines = String(gunzipSync(readFileSync(join(folder, `bmcweb-${name}.jsonl.gz`))));
  const exchanges = lines
    .trim()
    .split("\n")
    .map((line) => JSON.parse(line));
  const last = exchanges.find(isLast);
  const { resources } = readRecording(join(folder, "bmcweb-resources.json.gz"));
  for (const { at, body, method, path, status } of exchanges) {
    if (at <= last.at && method === "GET" && status === 200 && body) resources[path] = body;
  }
  const { bmc, power } = await replayed({ resources });
  bmc.intercept = ({ method, url }) => (method === last.method && url.pathname === last.path ? last : undefined);
  return power;
}

describe.skipIf(!folder)("recordings of OpenBMC's own code", () => {
  test.each(transcripts)("today's driver gets the results of the transcript %s", async (name) => {
    expect(await replay(readTranscript(join(folder, name)))).toEqual([]);
  });

  test("a force-off without an effect does not read as off", async () => {
    const power = await bmcwebAt("force-off-has-no-effect", ({ body }) => body?.PowerState === "Off");
    expect(await power.state()).toMatchObject({ state: "unknown", contradicted: true });
  });

  test("somebody else's flash is still seen after its task is Cancelled", async () => {
    const power = await bmcwebAt("events-restart-foreign-flash", ({ body }) => body?.Status?.State === "Updating");
    expect((await power.activity()).firmwareUpdate).toBe(true);
  });

  test("a system that comes with status 500 is read", async () => {
    const power = await bmcwebAt("power-recovery-and-500", ({ body, status }) => status === 500 && body?.PowerState === "On");
    expect((await power.state()).state).toBe("on");
  });

  test("On may be sent again after the pause that a starting BMC asks for", async () => {
    const power = await bmcwebAt("not-ready", ({ status }) => status === 503);
    expect(await power.on(permitTo("power-on")).catch(pauseAfterRefusal)).toBe(10_000);
  });
});
