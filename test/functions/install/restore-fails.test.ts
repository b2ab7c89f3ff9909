import { expect, test } from "vitest";
import { createAttention } from "#events";
import etcdBootstrap from "#functions/install/etcd-bootstrap.ts";
import etcdRestore from "#functions/install/etcd-restore.ts";
import powerOn from "#functions/power/power-on.ts";
import { controlPlanes, endOf } from "../clusters.ts";
import { startRig } from "../rig.ts";

test("after a failed restore, a person can start the machines that may have the last good data", async () => {
  const rig = await startRig({ machines: controlPlanes, etcd: true, watch: true, functions: [etcdRestore, etcdBootstrap, powerOn] });
  async function* whole() {
    yield Buffer.from("etcd of revision 7\nwhole");
  }
  await rig.world.snapshots.store("test-old.db", whole());
  // Two of three control planes are off, with good data. The third has lost its own.
  for (const name of ["cp-02", "cp-03"]) rig.world.machine(name).press("off");
  await rig.clock.sleep(60_000);
  rig.world.etcd.members = rig.world.etcd.members.filter(({ machine }) => machine !== "cp-01");
  const run = await rig.say("etcd-restore-requested", { machine: "cp-01", snapshot: "test-old.db" });
  await rig.until("it asks", async () => (await rig.summary(run))?.status === "asking");
  Object.assign(rig.world.snapshots, {
    read() {
      throw new Error("test-old.db cannot be restored: it has changed since it was stored");
    },
  });
  await rig.answer(run, true);
  const end = await endOf(rig, run);
  expect([end.status, rig.world.machine("cp-01").did.bootstrap]).toEqual(["failed", 0]);
  await rig.clock.sleep(600_000);
  // Their data may be the last good one. A person who knows that starts them.
  const entries = await createAttention(rig.runtime.store, rig.clock).all();
  expect(entries.find(({ id }) => id === "old-etcd/cp-02")).toMatchObject({
    why: expect.stringContaining("it may have the only good data"),
    commands: expect.arrayContaining(["lightsout power on cp-02 --confirm cp-02"]),
  });
  await rig.say("power-on-requested", { machine: "cp-02", confirm: "cp-02" });
  await rig.until("it is on", () => rig.world.machine("cp-02").power() === "on");
  await rig.say("power-on-requested", { machine: "cp-03", confirm: "cp-03" });
  await rig.until("it is no longer marked", async () => (await rig.runtime.ledger.of("cp-02")).oldEtcd === undefined);
});
