import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { expect, test } from "vitest";
import { runCheck } from "#config/transcripts/checks.ts";
import { replayedDevices } from "./devices.ts";
import { folder, readTranscript, transcriptFiles } from "./folder.ts";
import { replay } from "./replay.ts";
import { tempFolder } from "./rig.ts";
import { transcriptTable } from "./table.ts";
import { createTimeline } from "./timeline.ts";

test.concurrent.for(transcriptFiles())("today's driver gets the results of the transcript %s", async (name, context) => {
  context.expect(await replay(readTranscript(join(folder, name)))).toEqual([]);
});

const sushy = () => readTranscript(join(folder, "sushy-tools.json"));

test("a write that the transcript lacks is not proven", async () => {
  const transcript = sushy();
  const traffic = transcript.traffic.filter(({ body }) => !JSON.stringify(body ?? "").includes("ForceOff"));
  expect(await replay({ ...transcript, traffic })).toContainEqual(expect.stringMatching(/^force off: not proven.*ForceOff/));
});

test("a value that the driver reads differently is reported", async () => {
  const transcript = readTranscript(join(folder, "ipmi-sim.json"));
  const steps = transcript.steps.filter(({ check }) => check === "power-state").map((step) => ({ ...step, expected: "off" }));
  expect(await replay({ ...transcript, steps })).toEqual([
    expect.stringContaining('recorded as passed "off", but the replay is passed "on"'),
  ]);
});

test("the answers follow the last write, in an order that was never recorded", async ({ onTestFinished }) => {
  const timeline = createTimeline(sushy());
  const { close, power } = await replayedDevices.redfish(timeline, {}, {});
  onTestFinished(close);
  for (const check of ["force-off", "power-on", "graceful-off", "power-on", "force-off"] as const)
    expect(await runCheck(check, { power, clock: timeline.clock }), check).toMatchObject({ result: "passed" });
});

test("a copied file becomes a row, and any other file is named in the error", (context) => {
  const place = tempFolder(context);
  const product = { manufacturer: "ACME", model: "[X|1](https://a.example)", firmware: "1.2" };
  writeFileSync(join(place, "from a user (1).txt"), `\uFEFF${JSON.stringify({ ...sushy(), simulator: undefined, product })}`);
  expect(transcriptTable(place)).toContain("| ACME X 1 (https a.example) | 1.2 | Redfish | passed | passed |");
  writeFileSync(join(place, "reads.json"), JSON.stringify({ ...sushy(), traffic: sushy().traffic.filter(({ isWrite }) => !isWrite) }));
  expect(transcriptTable(place)).toContain("| sushy-tools (simulator), read only |");
  writeFileSync(join(place, "notes.json"), "{}");
  expect(() => transcriptTable(place)).toThrow(/notes\.json is not a transcript/);
});
