import { readFileSync } from "node:fs";
import { expect, onTestFinished, test } from "vitest";
import { parse } from "yaml";
import { doctor } from "#config/commands/doctor/doctor.ts";
import { replayLogin, startReplay } from "#test/lab/redfish-replay.ts";
import { sample, samples } from "#test/lab/redfish-samples.ts";
import { newFile, run } from "./run.ts";

const env = { BMC_PASSWORD: replayLogin.password };
async function start(recording) {
  const bmc = await startReplay(recording);
  onTestFinished(() => bmc.close());
  return { bmc, init: (file, more) => run(file, bmc.port, { kind: "redfish", pin: bmc.fingerprint(), env, ...more }).made };
}
const machinesIn = (file) => parse(readFileSync(file, "utf8")).machines;
const uuid = "11111111-2222-4333-8444-555555555555";

test("both nodes of a blade are added, without the blade's serial", async () => {
  const [{ init }, file] = [await start(samples.blade), newFile()];
  await init(file, { name: "a", system: "Node0" });
  expect(JSON.stringify(await init(file, { name: "b", system: "Node1", add: true }))).toContain("does not identify it");
  expect(machinesIn(file)).toMatchObject({ a: { bmc: { system: "Node0" } }, b: { bmc: { system: "Node1" } } });
  expect(readFileSync(file, "utf8")).not.toContain("BLADE0001");
});

test("a machine with the serial of another but its own uuid is added only under a name of its own", async () => {
  const file = newFile();
  await (await start(sample())).init(file, { name: "a" });
  const { init } = await start(sample({ UUID: uuid }));
  await expect(init(file, { add: true })).rejects.toMatchObject({ hint: expect.stringContaining("--name") });
  await expect(init(file, { add: true, name: "a" })).rejects.toThrow(`reports uuid ${uuid}`);
  await init(file, { add: true, name: "b" });
  expect([machinesIn(file).b.uuid, machinesIn(file).b.serial]).toEqual([uuid, undefined]);
});

test("a Dell is found in a file that has the serial of its board", async () => {
  const file = newFile("machines:\n  a:\n    serial: CNBOARD0000001\n");
  await (await start(samples["service-tag"])).init(file, { add: true });
  expect(machinesIn(file)).toMatchObject({ a: { serial: "CNBOARD0000001", bmc: { kind: "redfish" } } });
});

test("a system that cannot be switched is written with a warning", async () => {
  const made = await (await start(samples["gpu-board"])).init(newFile(), { name: "a", system: "GPUs" });
  expect(JSON.stringify(made)).toContain("check that --system names the host");
});

test("doctor names a MAC in the file that is the link to the BMC", async () => {
  const file = newFile("machines:\n  a:\n    serial: SAMPLE0001\n    macs: [02:00:00:00:00:01]\n");
  await (await start(samples["rests-after-post"])).init(file, { add: true });
  expect(await doctor({ config: file, env })).toContainEqual(expect.objectContaining({ name: "macs", result: "warning" }));
});
