import { expect, test } from "vitest";
import etcdBootstrap from "#functions/install/etcd-bootstrap.ts";
import etcdRestore from "#functions/install/etcd-restore.ts";
import install from "#functions/install/install.ts";
import rebuild from "#functions/install/rebuild.ts";
import powerCycle from "#functions/power/power-cycle.ts";
import powerOff from "#functions/power/power-off.ts";
import powerOn from "#functions/power/power-on.ts";
import nodeLost from "#functions/recovery/node-lost.ts";
import { controlPlanes, endOf, inService, rebuilt } from "../clusters.ts";
import { type Rig, shows, startRig } from "../rig.ts";

async function* whole() {
  yield Buffer.from("etcd of revision 7\nwhole");
}

const others = ["cp-02", "cp-03"];

/** The machines in `off` are off with their etcd data. The data of the others was removed. */
async function deadCluster(off: readonly string[], machines = controlPlanes): Promise<Rig> {
  const functions = [etcdRestore, etcdBootstrap, powerOn, powerOff, powerCycle, rebuild, install];
  const rig = await startRig({ machines, etcd: true, functions });
  await rig.world.snapshots.store("test-old.db", whole());
  for (const name of off) rig.world.machine(name).press("off");
  await rig.clock.sleep(60_000);
  rig.world.etcd.members = rig.world.etcd.members.filter(({ machine }) => off.includes(machine));
  return rig;
}

async function restore(rig: Rig): Promise<string> {
  const run = await rig.say("etcd-restore-requested", { machine: "cp-01", snapshot: "test-old.db" });
  await rig.answer(run, true);
  return run;
}

test.each([
  ["power-on-requested", { machine: "cp-01" }],
  ["power-cycle", { machine: "cp-01", hard: true, confirm: "cp-01" }],
])("a restore does not wait for a run that waits for the cluster: %s", async (type, data) => {
  const rig = await deadCluster([]);
  await rig.say(type, data);
  await rig.clock.sleep(600_000);
  const run = await restore(rig);
  await rig.until("etcd is started", () => rig.world.machine("cp-01").did.bootstrap === 1, 600_000);
  expect(await endOf(rig, run)).toMatchObject({ status: "ok" });
});

test("a restore does not wait for the run on another control plane during which etcd was lost", async () => {
  const rig = await deadCluster([]);
  for (const { name } of controlPlanes) rig.world.etcd.found(name);
  await rig.say("power-cycle", { machine: "cp-02", hard: true });
  await rig.until("it is off", () => rig.world.machine("cp-02").power() === "off");
  rig.world.etcd.members = [];
  await rig.clock.sleep(600_000);
  await restore(rig);
  await rig.until("etcd is started", () => rig.world.machine("cp-01").did.bootstrap === 1, 600_000);
});

test("a restore that Talos was not ready for does not report ok when somebody else starts etcd", async () => {
  const rig = await deadCluster([]);
  const { faults } = rig.world.machine("cp-01").system;
  faults.notReadyToBootstrap = 50;
  const run = await restore(rig);
  await rig.until("Talos has refused once", () => faults.notReadyToBootstrap < 50);
  rig.world.etcd.begin("cp-02", false);
  expect(await endOf(rig, run)).toMatchObject({ status: "failed", reason: expect.stringContaining("was not restored") });
});

test("old members that get power during a restore end it, although their etcd has not started yet", async () => {
  const rig = await deadCluster(others);
  const run = await restore(rig);
  await rig.clock.sleep(110_000);
  // Talos answers some time before it starts etcd.
  rig.world.etcd.members = [];
  for (const name of others) rig.world.machine(name).press("on");
  expect((await endOf(rig, run)).reason).toContain("cp-02 was powered on");
  expect(rig.world.machine("cp-01").did.bootstrap).toBe(0);

  // They have no data after all. The next restore takes them in, and they are no longer kept off.
  expect(await endOf(rig, await restore(rig))).toMatchObject({ status: "ok" });
  expect((await rig.runtime.ledger.of("cp-02")).oldEtcd).toBeUndefined();
});

test("a rebuild does not start an old member beside one that a person has confirmed, and says how to go on", async () => {
  const rig = await deadCluster(others);
  await endOf(rig, await restore(rig));
  await endOf(rig, await rig.say("power-on-requested", { machine: "cp-03", confirm: "cp-03" }));
  const run = await rig.say("rebuild-requested", { machine: "cp-02" });
  await rig.answer(run, true);
  await rig.clock.sleep(600_000);
  expect(rig.world.machine("cp-02").power()).toBe("off");
  await shows(rig, run, "lightsout power off cp-03 --hard --confirm cp-03");
  await rig.say("power-off-requested", { machine: "cp-03", hard: true, confirm: "cp-03" });
  expect(await endOf(rig, run)).toMatchObject({ status: "ok" });
  expect(await rebuilt(rig, "cp-03")).toMatchObject({ status: "ok" });
});

test("a control plane without data, which joins when its rebuild starts it, is rebuilt all the same", async () => {
  const rig = await deadCluster([]);
  rig.world.machine("cp-03").hang();
  await endOf(rig, await rig.say("power-off-requested", { machine: "cp-03", hard: true, confirm: "cp-03" }));
  await endOf(rig, await restore(rig));
  await rig.clock.sleep(60_000);
  expect(await rebuilt(rig, "cp-03")).toMatchObject({ status: "ok" });
  await inService(rig, "cp-03");
});

test("an empty control plane that was off during a restore can be installed", async () => {
  const machines = controlPlanes.map((one) => ({ ...one, blank: one.name === "cp-03" }));
  const rig = await deadCluster([], machines);
  await endOf(rig, await restore(rig));
  const run = await rig.say("install-requested", { machine: "cp-03" });
  await rig.answer(run, true);
  expect(await endOf(rig, run)).toMatchObject({ status: "ok" });
  expect((await rig.runtime.ledger.of("cp-03")).oldEtcd).toBeUndefined();
});

test("a restore neither waits for the recovery of its machine, nor is it ended by the next one", async () => {
  const rig = await startRig({ machines: controlPlanes, etcd: true, watch: true, functions: [etcdRestore, etcdBootstrap, nodeLost] });
  await rig.world.snapshots.store("test-old.db", whole());
  await rig.clock.sleep(120_000);
  rig.world.etcd.of("cp-02")?.errors.push("corrupt");
  rig.world.machine("cp-01").hang();
  await rig.until("its recovery is waiting", async () => (await rig.runsOf("cp-01"))[0]?.reason.includes("corrupt"));
  rig.world.etcd.members = [];
  rig.world.machine("cp-01").press("off");
  rig.world.machine("cp-01").press("on", 15_000);
  await rig.clock.sleep(600_000);
  await restore(rig);
  // Any release begins the next round of the recovery.
  await rig.clock.sleep(60_000);
  await rig.say("hold-released", { scope: "machine", name: "cp-02" });
  await rig.until("etcd is started", () => rig.world.machine("cp-01").did.bootstrap === 1, 600_000);
});
