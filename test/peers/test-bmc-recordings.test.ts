import { readdirSync } from "node:fs";
import { join } from "node:path";
import { type TestContext, test } from "vitest";
import { stringsIn } from "#config/scrubber.ts";
import { isPlaceholderSerial, isPlaceholderUuid } from "#events";
import { steadyClock } from "#events/testing/mod.ts";
import { replay } from "#test/hardware/replay.ts";
import { commandFor } from "#test/hardware/rig.ts";
import { type Recording, readRecording, replayLogin, startReplay } from "#test/lab/redfish-replay.ts";
import { samples } from "#test/lab/redfish-samples.ts";

// Our own samples run everywhere. Recordings of real BMCs run if REDFISH_RECORDINGS names their folder.

const folder = process.env.REDFISH_RECORDINGS ?? "";
const files = folder ? readdirSync(folder).filter((name) => /\.json(\.gz)?$/.test(name)) : [];
const own = Object.entries(samples).map(([name, recording]) => [name, () => recording] as const);
const real = files.map((file) => [file, () => readRecording(join(folder, file))] as const);

async function testRecording([, load]: readonly [string, () => Recording], context: TestContext): Promise<void> {
  const bmc = await startReplay(load());
  context.onTestFinished(() => bmc.close());
  const at = ["--kind", "redfish", "--port", String(bmc.port), "--pin", bmc.fingerprint(), "--user", replayLogin.user];
  const { run } = commandFor(context, at, steadyClock(150), replayLogin.password);
  const first = await run(["--read-only"]);
  const system = /Specify one of ([^\s,]+)/.exec(first.out)?.[1];
  const flags = system === undefined ? [] : ["--system", system];
  const serial = /serial (.+), UUID/.exec((system === undefined ? first : await run([...flags, "--read-only"])).out)?.[1];
  const ran = await run([...flags, "--confirm", serial === "unknown" ? "127.0.0.1" : (serial ?? "")]);
  context.expect(ran.exit, ran.out + ran.err).toBe(0);

  const resources = Object.values(bmc.resources);
  const serials = stringsIn(resources.map(({ MACAddress, SerialNumber }) => [MACAddress, SerialNumber])).filter(
    (one) => !isPlaceholderSerial(one),
  );
  const uuids = stringsIn(resources.map(({ UUID }) => UUID)).filter((one) => !isPlaceholderUuid(one));
  const text = ran.text().toLowerCase();
  context.expect([...serials, ...uuids].filter((one) => one.length > 6 && text.includes(one.toLowerCase()))).toEqual([]);
  context.expect(await replay(ran.transcript()), ran.out).toEqual([]);
}

test.concurrent.for(own)("the transcript of %s is anonymous, and replays", testRecording);
test.concurrent.for(real)("the transcript of %s is anonymous, and replays", { tags: "peer" }, testRecording);
