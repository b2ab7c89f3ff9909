import { readFileSync } from "node:fs";
import { join } from "node:path";
import { expect, test } from "vitest";
import { resultOf } from "#adapters/power/transcript.ts";
import { readTranscript } from "#test/hardware/folder.ts";
import { replay } from "#test/hardware/replay.ts";
import { runCli, tempFolder } from "#test/hardware/rig.ts";
import { problem, replayLogin, startReplay } from "#test/lab/redfish-replay.ts";
import { samples } from "#test/lab/redfish-samples.ts";
import { smallRack, startScene } from "./lab.ts";

test("a drill fails on a Redfish BMC that refuses ForceOff, and the machine keeps running", async (context) => {
  const identity = { uuid: "7d3f1a52-6b0e-4c19-9a47-52e8c1d0b6a4", serial: "SAMPLE0001" };
  const bmc = await startReplay(samples["gpu-board"]);
  context.onTestFinished(() => bmc.close());
  bmc.intercept = ({ body }) => (body.includes("ForceOff") ? problem(400, "ActionParameterValueNotInList") : undefined);
  const login = { user: replayLogin.user, password: `\${env:BMC_PASSWORD}`, tls: { pin: bmc.fingerprint() } };
  const written = { kind: "redfish", address: "127.0.0.1", port: bmc.port, ...login };
  const scene = await startScene(context, {
    machines: smallRack("none", { identity }),
    change: ({ machines: [gpu = { name: "" }] }) => Object.assign(gpu, identity, { bmc: written }),
    env: { BMC_PASSWORD: replayLogin.password },
  });
  const [system = ""] = Object.entries(bmc.resources).flatMap(([path, { Actions = "" }]) =>
    JSON.stringify(Actions).includes("ComputerSystem.Reset") ? path : [],
  );
  bmc.wire(system, scene.host("gpu"));
  await scene.call("POST", "/v1/events", { type: "drill-requested", data: { machine: "gpu", forceOff: true } });
  await scene.decide(await scene.question("gpu"), true);
  const reason = expect.stringMatching(/back in service.*400 ActionParameterValueNotInList/);
  expect((await scene.ended("gpu", "drill")).last).toMatchObject({ status: "failed", reason });
  expect(scene.host("gpu").power()).toBe("on");
});

test.concurrent.for(["dell", "amt"] as const)("drill --transcript records only its machine's %s BMC, and replays", async (bmc, context) => {
  const scene = await startScene(context, { machines: smallRack(bmc).map((machine) => ({ ...machine, bmc })), withTalos: bmc === "amt" });
  const file = join(tempFolder(context), "bmc.json");
  const env = { LIGHTSOUT_URL: scene.lightsout.url };
  const readings: Promise<unknown>[] = [];
  scene.host("gpu").onChange(() => readings.push(scene.call("GET", "/v1/machines?live=true").catch(() => undefined)));
  const ran = await runCli(["drill", "gpu", "--force-off", "--transcript", file], { env }, () => "y");
  await Promise.all(readings);
  expect(ran.exit, ran.out + ran.err).toBe(0);
  const transcript = readTranscript(file);
  expect(transcript.source).toBe("drill");
  for (const check of ["identity", "power-on", "force-off"] as const) expect(resultOf(transcript.steps, check)).toBe("passed");
  const { serial, uuid } = scene.host("gpu").identity;
  expect(readFileSync(file, "utf8")).not.toMatch(new RegExp(`${serial}|${uuid}|Box2|127\\.0`, "i"));
  expect(await replay(transcript)).toEqual([]);
  await expect(scene.call("POST", "/v1/machines/gpu/transcript/end", { id: "other" })).rejects.toThrow("LO_TRANSCRIPT_UNKNOWN");
});
