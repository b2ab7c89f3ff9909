import { expect, test } from "vitest";
import rebuild from "#functions/install/rebuild.ts";
import drill from "#functions/power/drill.ts";
import powerCycle from "#functions/power/power-cycle.ts";
import nodeLost from "#functions/recovery/node-lost.ts";
import rollout from "#functions/upgrade/rollout.ts";
import upgrade from "#functions/upgrade/upgrade.ts";
import { controlPlanes } from "../clusters.ts";
import { shows, startRig } from "../rig.ts";

const functions = [rollout, upgrade, rebuild, powerCycle];

test.each([
  ["rebuild-requested", "ok"],
  // The power cycle happens, but the database stays corrupt.
  ["power-cycle", expect.stringMatching(/^failed: cp-01 has a Ready Node, but etcd reports: database is corrupt/)],
])("%s of the control plane whose etcd is broken does not wait for an upgrade that waits for that etcd", async (type, end) => {
  const rig = await startRig({ machines: [...controlPlanes, "gpu-01", "gpu-02"], etcd: true, functions });
  rig.world.storage.replicated = true;
  await rig.clock.sleep(60_000);
  const up = await rig.say("upgrade-requested", { machine: "cp-02", version: "v1.14.0" });
  await rig.until("it is drained", () => rig.world.machine("cp-02").did.drain === 1);
  // Its etcd breaks. Its Node stays Ready.
  rig.world.etcd.of("cp-01")?.errors.push("database is corrupt");
  await rig.clock.sleep(600_000);
  const mend = await rig.say(type, { machine: "cp-01" });
  if (type === "rebuild-requested") await rig.answer(mend, true);
  await rig.clock.sleep(86_400_000);
  const [one, other] = [await rig.summary(mend), await rig.summary(up)];
  expect([one?.status, one?.reason], `the upgrade: ${other?.reason}`).toEqual(["finished", end]);
});

test("a rebuild warns of storage that cannot be checked", async () => {
  const rig = await startRig({ machines: ["gpu-01", "gpu-02"], functions });
  rig.ports.storage.wipeWarning = async () => "Lightsout cannot check the replicas of Piraeus";
  const run = await rig.say("rebuild-requested", { machine: "gpu-01" });
  await rig.until("it asks", async () => (await rig.summary(run))?.status === "asking");
  expect((await rig.summary(run))?.reason).toContain("replicas of Piraeus");
});

test("a run that waits for healthy storage does not keep its hung machine from being recovered", async () => {
  const rig = await startRig({ machines: ["gpu-01", "gpu-02", "gpu-03"], functions: [drill, nodeLost], watch: ["recovery"] });
  Object.assign(rig.world.storage, { replicated: true, healthy: false });
  await rig.clock.sleep(60_000);
  const run = await rig.say("drill-requested", { machine: "gpu-02" });
  await rig.answer(run, true);
  await shows(rig, run, "the storage is not healthy");
  const box = rig.world.machine("gpu-02");
  box.hang();
  await rig.until("it is recovered", () => box.did.on === 1 && box.isReady());
  expect([await rig.ended(run), box.did.drain]).toEqual(["superseded", 0]);
});
