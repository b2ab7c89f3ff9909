import { expect, test } from "vitest";
import etcdBootstrap from "#functions/install/etcd-bootstrap.ts";
import etcdRestore from "#functions/install/etcd-restore.ts";
import type { FakeWorld } from "#functions/testing/mod.ts";
import { controlPlanes, endOf } from "../clusters.ts";
import { question } from "../reload.ts";
import { startRig } from "../rig.ts";

async function* whole(revision = 7) {
  yield Buffer.from(`etcd of revision ${revision}\nwhole`);
}

async function withoutEtcd(etcd = true) {
  const rig = await startRig({ machines: controlPlanes, etcd, functions: [etcdRestore, etcdBootstrap] });
  await rig.world.snapshots.store("test-old.db", whole());
  await rig.clock.sleep(1000);
  await rig.world.snapshots.store("test-new.db", whole(8));
  rig.world.etcd.members = [];
  await rig.clock.sleep(60_000);
  return rig;
}
const restored = (rig: Awaited<ReturnType<typeof withoutEtcd>>) =>
  rig.world.machines().flatMap(({ system }) => (system.uploaded ? [Buffer.from(system.uploaded).toString().split("\n")[0]] : []));

test("a restore is refused while the cluster's API answers", async () => {
  const rig = await withoutEtcd(false);
  expect(await rig.world.ports.cluster.version()).toBeDefined();
  const run = await rig.say("etcd-restore-requested", { machine: "cp-01", snapshot: "test-old.db" });
  await rig.until("it asks or ends", async () => ["asking", "finished"].includes((await rig.summary(run))?.status ?? ""));
  expect((await rig.summary(run))?.status).toBe("finished");
});

test("an API that answers again before a person agrees ends the restore", async () => {
  const rig = await withoutEtcd(false);
  rig.world.api.reachable = false;
  const run = await rig.say("etcd-restore-requested", { machine: "cp-01", snapshot: "test-old.db" });
  await question(rig, run);
  rig.world.api.reachable = true;
  await rig.answer(run, true);
  expect.soft((await endOf(rig, run)).status).toBe("refused");
  expect(rig.world.machine("cp-01").did.bootstrap).toBe(0);
});

test("of two restores at once, the one whose snapshot was not restored does not report ok", async () => {
  const rig = await withoutEtcd();
  const first = await rig.say("etcd-restore-requested", { machine: "cp-01", snapshot: "test-new.db" });
  const second = await rig.say("etcd-restore-requested", { machine: "cp-02", snapshot: "test-old.db" });
  await rig.answer(first, true);
  await rig.answer(second, true);
  const ends = [await endOf(rig, first), await endOf(rig, second)];
  expect(
    rig.world
      .machines()
      .map(({ did }) => did.bootstrap)
      .reduce((a, b) => a + b),
  ).toBe(1);
  expect(
    ends.filter(({ status }) => status === "ok"),
    JSON.stringify([ends, restored(rig)]),
  ).toHaveLength(1);
});

test("a restore withdraws its question when another one has restored etcd, and does not report ok", async () => {
  const rig = await withoutEtcd();
  const first = await rig.say("etcd-restore-requested", { machine: "cp-01", snapshot: "test-new.db" });
  const second = await rig.say("etcd-restore-requested", { machine: "cp-02", snapshot: "test-old.db" });
  await question(rig, second);
  await rig.answer(first, true);
  expect(await endOf(rig, first)).toMatchObject({ status: "ok" });
  expect((await endOf(rig, second)).status).toBe("refused");
});

test("a snapshot that was replaced since it was shown is not restored", async () => {
  const rig = await withoutEtcd();
  const run = await rig.say("etcd-restore-requested", { machine: "cp-01", snapshot: "test-old.db" });
  await question(rig, run);
  rig.world.snapshots.kept.delete("test-old.db");
  await rig.world.snapshots.store("test-old.db", whole(3));
  await rig.answer(run, true);
  expect.soft((await endOf(rig, run)).status).not.toBe("ok");
  expect(restored(rig)).toEqual([]);
});

/** A restore that was agreed to, and that a freeze holds back before it starts etcd. */
async function frozenAfterTheYes() {
  const rig = await withoutEtcd(false);
  rig.world.api.reachable = false;
  const run = await rig.say("etcd-restore-requested", { machine: "cp-01", snapshot: "test-old.db" });
  await rig.answer(run, true);
  await rig.clock.sleep(30_000);
  await rig.say("freeze-requested", { reason: "wait" });
  return { rig, run };
}

test.each<[string, (world: FakeWorld) => unknown]>([
  ["The Kubernetes API responds", (world) => Object.assign(world.api, { reachable: true })],
  ["cp-02 is off and may have the old data", (world) => world.machine("cp-02").press("off")],
  [
    "no longer the snapshot that was shown",
    ({ snapshots }) => snapshots.kept.delete("test-old.db") && snapshots.store("test-old.db", whole(3)),
  ],
])("what changes after the yes is found before etcd starts: %s", async (reason, change) => {
  const { rig, run } = await frozenAfterTheYes();
  await change(rig.world);
  await rig.clock.sleep(600_000);
  await rig.say("freeze-released", {});
  expect((await endOf(rig, run)).reason).toContain(reason);
  expect(rig.world.machine("cp-01").did.bootstrap).toBe(0);
});

test("a restore that has given up does not start etcd when the freeze ends", async () => {
  const { rig, run } = await frozenAfterTheYes();
  await rig.clock.sleep(25 * 3_600_000);
  expect((await endOf(rig, run)).status).toBe("failed");
  await rig.say("freeze-released", {});
  await rig.clock.sleep(600_000);
  expect(rig.world.machine("cp-01").did.bootstrap).toBe(0);
});
