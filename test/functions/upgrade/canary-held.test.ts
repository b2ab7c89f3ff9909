import { expect, test } from "vitest";
import rollout from "#functions/upgrade/rollout.ts";
import upgrade from "#functions/upgrade/upgrade.ts";
import { endOf } from "../clusters.ts";
import { question, reload } from "../reload.ts";
import { startRig } from "../rig.ts";

const to = "v1.14.0";
const names = ["gpu-01", "gpu-02", "gpu-03", "gpu-04"];

test("if the canary is held after the approval, the next machine of its profile is restarted cold and watched first", async () => {
  const rig = await startRig({ machines: names, functions: [rollout, upgrade] });
  for (const name of names) rig.world.machine(name).system.faults.badVersions.set(to, "needs-kexec");
  const run = await rig.say("rollout-requested", { version: to });
  await question(rig, run);
  await rig.say("hold-requested", { scope: "machine", name: "gpu-01", reason: "new fans" });
  await rig.answer(run, true);
  await rig.ended(run);
  const upgraded = names.filter((name) => rig.world.machine(name).did.upgrade > 0);
  expect(upgraded, "machines that cannot start from cold any more").toEqual(["gpu-02"]);
});

test("if somebody else has upgraded the canary since the question, the next machine is restarted cold", async () => {
  const rig = await startRig({ machines: names, functions: [rollout, upgrade] });
  for (const name of names) rig.world.machine(name).system.faults.badVersions.set(to, "needs-kexec");
  const run = await rig.say("rollout-requested", { version: to });
  await question(rig, run);
  await rig.ended(await rig.say("upgrade-requested", { machine: "gpu-01", version: to }));
  await rig.answer(run, true);
  await rig.ended(run);
  expect(rig.world.machines().map(({ did }) => did.upgrade)).toEqual([1, 1, 0, 0]);
});

test("a canary below Talos 1.13 is restarted cold too", async () => {
  const rig = await startRig({ machines: names.map((name) => ({ name, talos: "v1.12.9" })), functions: [rollout, upgrade] });
  for (const name of names) rig.world.machine(name).system.faults.badVersions.set("v1.13.9", "needs-kexec");
  const run = await rig.say("rollout-requested", { version: "v1.13.9" });
  await rig.answer(run, true);
  await rig.ended(run);
  expect(rig.world.machines().map(({ did }) => did.upgrade)).toEqual([1, 0, 0, 0]);
});

test("a rollout does not install a schematic that was declared after its canary", async () => {
  const rig = await startRig({ machines: names, functions: [rollout, upgrade] });
  const run = await rig.say("rollout-requested", { version: to });
  await rig.answer(run, true);
  await rig.until("the canary restarts", () => rig.world.machine("gpu-01").did.reboot === 1);
  for (const name of names) rig.world.configs.declare(name, { schematic: "5d".repeat(32) });
  await reload(rig, [rollout, upgrade]);
  expect(await endOf(rig, run)).toEqual({ status: "failed", reason: expect.stringContaining("another schematic") });
  expect(rig.world.machines().map(({ did }) => did.cordon)).toEqual([1, 0, 0, 0]);
});
