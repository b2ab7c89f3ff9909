import { createHash } from "node:crypto";
import { describe, expect, test } from "vitest";
import { stableId } from "#events";
import etcdSnapshot from "#functions/control-plane/etcd-snapshot.ts";
import etcdBootstrap from "#functions/install/etcd-bootstrap.ts";
import etcdRestore from "#functions/install/etcd-restore.ts";
import type { FakeMachineOptions } from "#functions/testing/mod.ts";
import { controlPlanes, endOf, story } from "../clusters.ts";
import { type Rig, startRig } from "../rig.ts";

const functions = [etcdSnapshot, etcdRestore, etcdBootstrap];
const site = (machines: readonly FakeMachineOptions[] = controlPlanes): Promise<Rig> => startRig({ machines, etcd: true, functions });

describe("etcd-snapshot", () => {
  const taken = async (rig: Rig) => {
    const run = await rig.say("etcd-snapshot-requested", { reason: "nightly" });
    return { run, ...(await endOf(rig, run)) };
  };

  test("copies a member that is not the leader, verifies the copy, reports it, and keeps as many snapshots as configured", async () => {
    const rig = await site();
    rig.world.snapshots.keep = 1;
    await rig.world.snapshots.store("test-old.db", whole());
    await rig.clock.sleep(60_000);
    const { run, status } = await taken(rig);
    expect(status).toBe("ok");
    expect(rig.world.etcd.leader()?.machine).toBe("cp-01");
    const kept = [...rig.world.snapshots.kept.values()];
    expect(kept.map(({ record }) => record.name)).toEqual([expect.stringMatching(/^test-\d{4}-\d\d-\d\dT\d\d-\d\d-\d\dZ-cp-02\.db$/)]);
    expect(Buffer.from(kept[0]?.bytes ?? "").toString()).toContain("taken on cp-02");
    expect((await rig.journal(run)).find((entry) => entry.is === "done" && entry.step.startsWith("delete"))).toMatchObject({
      result: ["test-old.db"],
    });
    const told = (await rig.runtime.store.log.read("events", "std.etcd-snapshot-taken.cluster")).map(({ data }) => data);
    expect(told).toEqual([expect.objectContaining({ data: expect.objectContaining({ from: "cp-02", name: kept[0]?.record.name }) })]);
  });

  test("skips learners and members with errors or corrupt data, and copies the leader only if there is no other", async () => {
    const rig = await site();
    const { etcd } = rig.world;
    etcd.leader();
    const [, second, third] = etcd.members;
    if (!second || !third) throw new Error("three were asked for");
    third.errors.push("etcdserver: no space");
    etcd.alarms.push({ member: second.id, alarm: "corrupt" });
    expect((await taken(rig)).status).toBe("ok");
    expect([...rig.world.snapshots.kept.keys()]).toEqual([expect.stringContaining("-cp-01.db")]);
  });

  test("fails without a healthy member, and names what is wrong with each", async () => {
    const rig = await site();
    rig.world.machine("cp-02").hang();
    rig.world.machine("cp-03").hang();
    const { status, reason } = await taken(rig);
    expect(status).toBe("failed");
    expect(reason).toMatch(/There is no healthy etcd member to copy: cp-01: .*no leader.*; cp-02: .*no answer.*; cp-03: .*no answer/);
    expect(rig.world.snapshots.kept.size).toBe(0);
  });

  test("fails if a snapshot breaks off or reads back damaged, and does not keep it", async () => {
    const rig = await site();
    for (const name of ["cp-01", "cp-02", "cp-03"]) rig.world.machine(name).system.faults.snapshotBreaks = true;
    expect(await taken(rig)).toMatchObject({ status: "failed", reason: expect.stringContaining("the connection ended before the answer") });
    for (const name of ["cp-01", "cp-02", "cp-03"]) rig.world.machine(name).system.faults.snapshotBreaks = false;
    rig.world.snapshots.broken = true;
    expect(await taken(rig)).toMatchObject({ status: "failed", reason: expect.stringContaining("is incomplete: nothing was stored") });
    expect(rig.world.snapshots.kept.size).toBe(0);
  });
});

/** A snapshot of the fake etcd. */
async function* whole() {
  yield Buffer.from("etcd of revision 7\nwhole");
}

/** Control planes whose etcd is gone: installed, up, and without data. */
async function withoutEtcd(): Promise<Rig> {
  const rig = await site();
  await rig.world.snapshots.store("test-old.db", whole());
  rig.world.etcd.members = [];
  await rig.clock.sleep(60_000);
  return rig;
}

describe("etcd-restore", () => {
  const asked = async (rig: Rig, data = { machine: "cp-02", snapshot: "test-old.db" }) => rig.say("etcd-restore-requested", data);

  test("starts etcd once from the snapshot after a person has seen it and agreed, and the other control planes join", async () => {
    const rig = await withoutEtcd();
    const run = await asked(rig);
    await rig.answer(run, true);
    expect(await endOf(rig, run)).toEqual({ status: "ok", reason: "" });
    expect((await rig.journal(run)).find((entry) => entry.is === "asked")).toMatchObject({
      ask: "Restore etcd on cp-02 from test-old.db (2026-01-01T00:00:00.000Z, 24 bytes)? All changes to the cluster since then will be lost",
      plan: { machine: "cp-02", snapshot: "test-old.db", sha256: createHash("sha256").update("etcd of revision 7\nwhole").digest("hex") },
    });
    expect(rig.world.machines().map(({ did }) => did.bootstrap)).toEqual([0, 1, 0]);
    expect(Buffer.from(rig.world.machine("cp-02").system.uploaded ?? "").toString()).toBe("etcd of revision 7\nwhole");
    await rig.until("the others have joined", () => rig.world.etcd.members.filter(({ learner }) => !learner).length === 3);
    expect(rig.world.violations()).toEqual([]);
  });

  test.each<[string, (rig: Rig) => unknown, { machine: string; snapshot: string }, string]>([
    [
      "while etcd still runs",
      () => undefined,
      { machine: "cp-02", snapshot: "test-old.db" },
      "etcd must be stopped everywhere first: etcd is running on cp-01",
    ],
    [
      "while a control plane does not answer, because it may run etcd",
      ({ world }) => {
        world.etcd.members = [];
        world.machine("cp-03").hang();
      },
      { machine: "cp-02", snapshot: "test-old.db" },
      "It is unknown whether etcd still runs: cp-03 does not report whether etcd runs (no answer in 5s). Power that machine off first",
    ],
    [
      "a snapshot that does not exist",
      () => undefined,
      { machine: "cp-02", snapshot: "old.db" },
      "There is no snapshot called old.db. The newest snapshots: test-old.db",
    ],
    ["a worker", () => undefined, { machine: "gpu-01", snapshot: "test-old.db" }, "gpu-01 is not a control plane"],
  ])("refuses %s", async (_, prepare, data, reason) => {
    const rig = await site([...controlPlanes, { name: "gpu-01" }]);
    await rig.world.snapshots.store("test-old.db", whole());
    prepare(rig);
    const run = await asked(rig, data);
    const end = await endOf(rig, run);
    expect([end.status, end.reason]).toEqual(["refused", expect.stringContaining(reason)]);
    for (const { did } of rig.world.machines()) expect(did.bootstrap).toBe(0);
  });

  test("works if the other control planes are off for good", async () => {
    const rig = await withoutEtcd();
    rig.world.machine("cp-03").press("off");
    await rig.clock.sleep(60_000);
    const run = await asked(rig);
    await rig.answer(run, true);
    expect(await endOf(rig, run)).toMatchObject({ status: "ok" });
    expect(rig.world.machines().map(({ did }) => did.bootstrap)).toEqual([0, 1, 0]);
  });

  test("starts nothing from a snapshot with a wrong checksum", async () => {
    const rig = await withoutEtcd();
    rig.world.snapshots.broken = true;
    const run = await asked(rig);
    await rig.answer(run, true);
    expect(await endOf(rig, run)).toMatchObject({ status: "failed", reason: expect.stringContaining("does not match its checksum") });
    for (const { did } of rig.world.machines()) expect(did.bootstrap).toBe(0);
  });
});

describe("etcd-bootstrap", () => {
  /** As a bootstrap or a restoration emits it. */
  const begun = async (rig: Rig, machine = "cp-01") => {
    await rig.runtime.bus.publish(etcdBootstrap.on, { machine }, { id: `b-${machine}`, source: "test" });
    return stableId("test", "etcd-bootstrap", "test", `b-${machine}`);
  };

  test("cannot be requested from outside", async () => {
    const rig = await site();
    await expect(rig.say("etcd-bootstrap-requested", { machine: "cp-01" })).rejects.toMatchObject({ code: "LO_EVENT_FORBIDDEN" });
  });

  test("does not start etcd if it already runs on any control plane", async () => {
    const rig = await site();
    const run = await begun(rig, "cp-02");
    expect(await endOf(rig, run)).toMatchObject({ status: "ok" });
    for (const { did } of rig.world.machines()) expect(did.bootstrap).toBe(0);
  });

  test("starts etcd only once if two machines are requested at the same time, and the other machine joins", async () => {
    const rig = await withoutEtcd();
    const slow = rig.world.ports.talos.of("cp-03");
    const { presence } = slow;
    Object.assign(slow, { presence: () => rig.clock.sleep(3000).then(() => presence()) });
    const first = await begun(rig, "cp-01");
    await rig.clock.sleep(1000);
    const second = await begun(rig, "cp-02");
    expect(await endOf(rig, first)).toMatchObject({ status: "ok" });
    expect(await endOf(rig, second)).toMatchObject({ status: "ok" });
    expect(rig.world.machines().reduce((sum, { did }) => sum + did.bootstrap, 0)).toBe(1);
    expect(rig.world.violations()).toEqual([]);
  });

  test("waits while a control plane does not answer, and continues when it does", async () => {
    const rig = await withoutEtcd();
    rig.world.machine("cp-03").system.faults.silent = true;
    const run = await begun(rig);
    await rig.clock.sleep(3_600_000);
    expect((await rig.summary(run))?.reason).toContain("cp-03 does not report whether etcd runs");
    expect(rig.world.machine("cp-01").did.bootstrap).toBe(0);
    rig.world.machine("cp-03").system.faults.silent = false;
    expect(await endOf(rig, run)).toMatchObject({ status: "ok" });
    expect(rig.world.machine("cp-01").did.bootstrap).toBe(1);
  });

  test("asks a Talos that is not ready again until it is", async () => {
    const rig = await withoutEtcd();
    rig.world.machine("cp-01").system.faults.notReadyToBootstrap = 12;
    const run = await begun(rig);
    expect(await endOf(rig, run)).toMatchObject({ status: "ok" });
    expect(rig.world.machine("cp-01").did.bootstrap).toBe(1);
  });

  test("never sends a second request if an answer is lost or etcd does not start: a person has to check", async () => {
    const rig = await withoutEtcd();
    rig.world.machine("cp-01").system.faults.losesAnswers = true;
    expect(await endOf(rig, await begun(rig))).toMatchObject({ status: "ok" });
    expect(rig.world.machine("cp-01").did.bootstrap).toBe(1);

    const other = await withoutEtcd();
    other.world.etcd.begin = () => undefined;
    const run = await begun(other);
    const { status, reason } = await endOf(other, run);
    expect([status, reason]).toEqual(["parked", expect.stringContaining("it is unknown whether bootstrap happened")]);
    expect(other.world.machine("cp-01").did.bootstrap).toBe(1);
    expect(await story(other, run)).toEqual(["give etcd the time to start where it lives", "start etcd: bootstrap"]);
  });
});
