// @module-tag peer

import { spawn } from "node:child_process";
import { randomUUID, X509Certificate } from "node:crypto";
import { once } from "node:events";
import { copyFileSync, readFileSync } from "node:fs";
import { join } from "node:path";
import { type TestContext, test } from "vitest";
import { resultOf } from "#adapters/power/transcript.ts";
import { folder, readTranscript } from "#test/hardware/folder.ts";
import { replay } from "#test/hardware/replay.ts";
import { planted, tempFolder } from "#test/hardware/rig.ts";
import { createLabCertificate } from "#test/lab/kube-cert.ts";
import { startIpmiSim } from "./ipmi-sim.ts";
import { peer } from "./peer.ts";
import { startSushyEmulator, sushyEmulator } from "./sushy-emulator.ts";

const ipmiSim = peer("ipmi_sim", "openipmi");

/** Runs the real command. With `signalAt`, it gets SIGTERM when it prints that text. */
async function testBmc(context: TestContext, flags: readonly string[], signalAt?: string) {
  const file = join(tempFolder(context), "bmc.json");
  const argv = [join(import.meta.dirname, "../../config/bin.js"), "test-bmc", "127.0.0.1", "--user", "admin", "--out", file, ...flags];
  const child = spawn(process.execPath, argv, { env: { BMC_PASSWORD: "secret", NO_COLOR: "1" } });
  context.onTestFinished(() => void child.kill("SIGKILL"));
  let said = "";
  for (const stream of [child.stdout, child.stderr]) {
    stream.on("data", (part) => {
      said += part;
      if (signalAt !== undefined && String(part).includes(signalAt)) child.kill("SIGTERM");
    });
  }
  const [exit] = await once(child, "close");
  return { exit, said, file };
}

/** With WRITE_TRANSCRIPTS=1, the transcript replaces the one that is shipped. */
async function expectPassed(
  { expect }: TestContext,
  ran: Awaited<ReturnType<typeof testBmc>>,
  name: string,
  secrets: RegExp,
): Promise<void> {
  expect(ran.exit, ran.said).toBe(0);
  const transcript = readTranscript(ran.file);
  for (const check of ["graceful-off", "power-on", "force-off", "repeat-off"] as const)
    expect(resultOf(transcript.steps, check)).toBe("passed");
  expect(readFileSync(ran.file, "utf8")).not.toMatch(secrets);
  expect(await replay(transcript)).toEqual([]);
  if (process.env.WRITE_TRANSCRIPTS) copyFileSync(ran.file, join(folder, name));
}

async function startSim(context: TestContext) {
  const sim = await startIpmiSim(ipmiSim ?? "", { serial: planted.serial, uuid: planted.uuid });
  context.onTestFinished(() => sim.stop());
  return { sim, flags: ["--kind", "ipmi", "--port", String(sim.port), "--confirm", planted.serial] };
}

test.skipIf(!ipmiSim).concurrent("test-bmc passes against ipmi_sim", async (context) => {
  const { flags, sim } = await startSim(context);
  const ran = await testBmc(context, [...flags, "--simulator", "OpenIPMI ipmi_sim"]);
  await expectPassed(context, ran, "ipmi-sim.json", /4B5RN32|b4c04f4e3332|secret|admin|127\.0/i);
  context.expect(sim.pressed()).toEqual(["graceful-off", "on", "force-off", "force-off", "on"]);
});

test.skipIf(!ipmiSim).concurrent("after SIGTERM, test-bmc powers the machine of ipmi_sim on again", async (context) => {
  const { flags, sim } = await startSim(context);
  const ran = await testBmc(context, flags, "graceful shutdown: off");
  context.expect([ran.exit, sim.pressed()], ran.said).toEqual([1, ["graceful-off", "on"]]);
  context.expect(await replay(readTranscript(ran.file))).toEqual([]);
});

test.skipIf(!sushyEmulator).concurrent.for(["TLS", "--plain"])("test-bmc passes against sushy-tools with %s", async (way, context) => {
  const [uuid, certificate] = [randomUUID(), way === "TLS" ? createLabCertificate("sushy") : undefined];
  const emulator = await startSushyEmulator([{ uuid, power: "on" }], certificate);
  context.onTestFinished(() => emulator.stop());
  const trust = certificate ? ["--pin", new X509Certificate(certificate.cert).fingerprint256] : [way];
  const flags = ["--kind", "redfish", "--port", String(emulator.port), ...trust, "--confirm", "127.0.0.1", "--simulator", "sushy-tools"];
  await expectPassed(context, await testBmc(context, flags), "sushy-tools.json", new RegExp(`${uuid}|secret|admin|127\\.0`, "i"));
});
