import { expect, test } from "vitest";
import rebuild from "#functions/install/rebuild.ts";
import powerCycle from "#functions/power/power-cycle.ts";
import rollout from "#functions/upgrade/rollout.ts";
import upgrade from "#functions/upgrade/upgrade.ts";
import { controlPlanes } from "../clusters.ts";
import { startRig } from "../rig.ts";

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
