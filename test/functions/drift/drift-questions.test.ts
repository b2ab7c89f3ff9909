import { expect, test } from "vitest";
import driftCheck from "#functions/drift/drift-check.ts";
import driftRepair from "#functions/drift/drift-repair.ts";
import etcdBootstrap from "#functions/install/etcd-bootstrap.ts";
import etcdRestore from "#functions/install/etcd-restore.ts";
import { controlPlanes, endOf } from "../clusters.ts";
import { questions } from "../reload.ts";
import { type Rig, startRig } from "../rig.ts";

let checks = 0;
async function check(rig: Rig): Promise<void> {
  checks += 1;
  await rig.ended(await rig.say("drift-check-requested", {}, { id: `check-${checks}`, origin: "external" }));
}

test("one NoExecute taint is asked about once, however often the drift is looked for while nobody answers", async () => {
  const rig = await startRig({ machines: ["gpu-01", "gpu-02", "gpu-03"], functions: [driftCheck, driftRepair] });
  rig.world.configs.declare("gpu-01", { taints: { dedicated: "gpu:NoExecute" } });
  for (let hour = 0; hour < 8; hour += 1) {
    await check(rig);
    await rig.clock.sleep(3_600_000);
  }
  const repairs = async () => (await rig.runsOf("gpu-01")).filter((one) => one.function === "drift-repair");
  // Nobody else writes the Node. A person says yes to every question.
  const asked: string[] = [];
  for (let times = 0; times < 20; times += 1) {
    const asking = (await repairs()).find(({ status }) => status === "asking");
    if (!asking) break;
    asked.push((await questions(rig, asking.run)).at(-1) ?? "");
    await rig.answer(asking.run, true);
    await rig.clock.sleep(120_000);
  }
  expect(rig.world.machine("gpu-01").did.settle).toBe(1);
  expect(asked).toHaveLength(1);
});

test("a restore of etcd does not wait until somebody has answered a question about a taint", async () => {
  const rig = await startRig({ machines: controlPlanes, etcd: true, functions: [driftCheck, driftRepair, etcdRestore, etcdBootstrap] });
  async function* whole() {
    yield Buffer.from("etcd of revision 7\nwhole");
  }
  await rig.world.snapshots.store("test-old.db", whole());
  rig.world.configs.declare("cp-01", { taints: { dedicated: "cp:NoExecute" } });
  await check(rig);
  await rig.until("it asks about the taint", async () => (await rig.runsOf("cp-01")).some(({ status }) => status === "asking"));
  rig.world.etcd.members = [];
  await rig.clock.sleep(60_000);
  const run = await rig.say("etcd-restore-requested", { machine: "cp-01", snapshot: "test-old.db" });
  await rig.answer(run, true);
  await rig.clock.sleep(2 * 3_600_000);
  const child = (await rig.runsOf("cp-01")).find((one) => one.function === "etcd-bootstrap");
  expect([child?.status, child?.reason, rig.world.machine("cp-01").did.bootstrap]).toEqual(["finished", "ok", 1]);
  expect((await endOf(rig, run)).status).toBe("ok");
});
