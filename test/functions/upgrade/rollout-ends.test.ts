import { expect, test } from "vitest";
import rollout from "#functions/upgrade/rollout.ts";
import upgrade from "#functions/upgrade/upgrade.ts";
import { cluster, endOf } from "../clusters.ts";
import { startRig } from "../rig.ts";

const functions = [rollout, upgrade];

test("a rollout that is cancelled while a machine below Talos 1.13 restarts brings that machine back into service", async () => {
  const machines = ["gpu-01", "gpu-02", "gpu-03"].map((name) => ({ name, talos: "v1.12.9" }));
  const rig = await startRig({ machines, functions });
  const box = rig.world.machine("gpu-01");
  const run = await rig.say("rollout-requested", { version: "v1.13.9" });
  await rig.answer(run, true);
  await rig.until("it restarts", () => box.did.upgrade === 1 && !box.isReady());
  await rig.say("run-cancel-requested", { run, reason: "not today" });
  await rig.clock.sleep(3 * 3_600_000);
  const [child] = await rig.runsOf("gpu-01");
  expect.soft(child?.reason).toBe("ok");
  expect.soft((await rig.runtime.ledger.of("gpu-01")).left).toBeUndefined();
  expect([box.isReady(), box.system.running?.version, box.node.unschedulable]).toEqual([true, "v1.13.9", false]);
});

test("an upgrade that outlives its rollout does not run days later", async () => {
  const rig = await cluster({ functions: [rollout, upgrade] });
  const run = await rig.say("rollout-requested", { version: "v1.14.0" });
  await rig.until("it asks", async () => (await rig.summary(run))?.status === "asking");
  await rig.say("freeze-requested", { reason: "holidays" });
  await rig.answer(run, true);
  const end = await endOf(rig, run);
  expect(end.status).toBe("failed");
  await rig.clock.sleep(3 * 86_400_000);
  await rig.say("freeze-released", {});
  await rig.clock.sleep(3_600_000);
  expect([end.reason, rig.world.machines().reduce((sum, { did }) => sum + did.upgrade, 0)]).toEqual([end.reason, 0]);
});
