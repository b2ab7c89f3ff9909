import { expect, test } from "vitest";
import rebuild from "#functions/install/rebuild.ts";
import { cluster, endOf, inService } from "../clusters.ts";
import { questions, reload } from "../reload.ts";

/** A control plane in the middle of its rebuild: it has left etcd. */
async function halfRebuilt() {
  const rig = await cluster();
  const run = await rig.say("rebuild-requested", { machine: "cp-02" });
  await rig.answer(run, true);
  await rig.until("it has left etcd", () => rig.world.machine("cp-02").did.etcdRemove === 1);
  return { rig, run };
}

test("without a change, a reload in the middle of a rebuild changes nothing", async () => {
  const { rig, run } = await halfRebuilt();
  await reload(rig, [rebuild]);
  expect(await endOf(rig, run)).toMatchObject({ status: "ok" });
  expect(await questions(rig, run)).toHaveLength(1);
});

test("a version that is declared in the middle of a rebuild neither asks again nor leaves the control plane out of etcd", async () => {
  const { rig, run } = await halfRebuilt();
  rig.world.configs.declare("cp-02", { version: "v1.13.10" });
  await reload(rig, [rebuild]);
  const { status, reason } = await endOf(rig, run);
  expect.soft(await questions(rig, run)).toHaveLength(1);
  expect.soft([status, reason]).toEqual(["ok", ""]);
  expect.soft(rig.world.etcd.members.map(({ machine }) => machine).sort()).toEqual(["cp-01", "cp-02", "cp-03"]);
  await inService(rig, "cp-02");
});

test("without a reload: a version that is declared in the middle of a rebuild does not leave the control plane out of etcd", async () => {
  const { rig, run } = await halfRebuilt();
  rig.world.configs.declare("cp-02", { version: "v1.13.10" });
  const { status, reason } = await endOf(rig, run);
  expect.soft([status, reason]).toEqual(["ok", ""]);
  expect(rig.world.etcd.members.map(({ machine }) => machine).sort()).toEqual(["cp-01", "cp-02", "cp-03"]);
});

test("a second approval of the changed plan brings the control plane back into etcd", async () => {
  const { rig, run } = await halfRebuilt();
  rig.world.configs.declare("cp-02", { version: "v1.13.10" });
  await reload(rig, [rebuild]);
  await rig.until("it asks again or goes on", async () => ["asking", "finished"].includes((await rig.summary(run))?.status ?? ""));
  if ((await rig.summary(run))?.status === "asking") await rig.answer(run, true);
  const { status, reason } = await endOf(rig, run);
  expect([status, reason]).toEqual(["ok", ""]);
});
