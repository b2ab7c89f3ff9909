import { expect, test } from "vitest";
import { upgradeObstacle } from "#functions/shared/rules/upgrade/upgrade-path.ts";
import rollout from "#functions/upgrade/rollout.ts";
import upgrade from "#functions/upgrade/upgrade.ts";
import { endOf } from "../clusters.ts";
import { question } from "../reload.ts";
import { startRig, untouched } from "../rig.ts";

const start = (talos) => startRig({ machines: ["w1", "w2", "w3"].map((name) => ({ name, talos })), functions: [upgrade, rollout] });

test.each([
  ["v1.14.2", "v1.15.0", "v1.33.0", undefined],
  ["v1.14.2", "v1.15.0", "v1.38.1", undefined],
  ["v1.14.2", "v1.15.0", "v1.32.9", expect.stringContaining("supports Kubernetes 1.33 to 1.38")],
  ["v1.15.2", "v1.17.0", "v1.36.0", expect.stringContaining("upgrade to the latest 1.16 first")],
  ["v1.16.2", "v1.16.1", "v1.36.0", expect.stringContaining("older than")],
  ["v1.7.6", "v1.8.4", "v1.30.0", expect.stringContaining("does not know Talos 1.8")],
])("the step from %s to %s with Kubernetes %s", (from, to, kubernetes, obstacle) => {
  expect(upgradeObstacle({ from, to, kubernetes, gpus: 0 })).toEqual(obstacle);
});

test.each([
  ["v1.14.2", "v1.15.0"],
  ["v1.16.0", "v1.16.1"],
])("%s is upgraded to %s without a question", async (from, version) => {
  const rig = await start(from);
  expect(await rig.ended(await rig.say("upgrade-requested", { machine: "w1", version }))).toBe("ok");
  expect(rig.world.machine("w1").system.running?.version).toBe(version);
});

test.each([
  [true, "ok", "v1.16.0"],
  [false, "denied", "v1.15.2"],
])("the next, unknown minor version needs approval at trust auto (approved: %s)", async (isApproved, status, version) => {
  const rig = await start("v1.15.2");
  const run = await rig.say("upgrade-requested", { machine: "w1", version: "v1.16.0" });
  expect(await question(rig, run)).toContain("Lightsout does not know Talos 1.16");
  expect(rig.world.machine("w1").did).toEqual(untouched);
  await rig.answer(run, isApproved);
  expect([await rig.ended(run), rig.world.machine("w1").system.running?.version]).toEqual([status, version]);
});

test("a rollout asks once about an unknown version", async () => {
  const rig = await start("v1.15.2");
  const run = await rig.say("rollout-requested", { version: "v1.16.0" });
  expect(await question(rig, run)).toContain("Lightsout does not know Talos 1.16");
  await rig.answer(run, true);
  expect(await rig.ended(run)).toBe("ok");
  expect(rig.world.machines().map(({ system }) => system.running?.version)).toEqual(["v1.16.0", "v1.16.0", "v1.16.0"]);
});

test.each([
  ["v1.14.0", {}],
  ["v1.13.9", { cp: "it is the only control plane: lightsout upgrade cp --to v1.14.0 --confirm cp" }],
])("a rollout advises an upgrade of the only control plane only if it lacks the target (it runs %s)", async (talos, left) => {
  const rig = await startRig({ machines: ["w1", { name: "cp", role: "control-plane", talos }], etcd: true, functions: [upgrade, rollout] });
  const run = await rig.say("rollout-requested", { version: "v1.14.0" });
  expect(await endOf(rig, run)).toMatchObject({ status: "ok" });
  expect((await rig.journal(run)).find(({ result }) => result?.order).result.left).toEqual(left);
});
