import { expect, test } from "vitest";
import etcdBootstrap from "#functions/install/etcd-bootstrap.ts";
import etcdRestore from "#functions/install/etcd-restore.ts";
import rebuild from "#functions/install/rebuild.ts";
import powerCycle from "#functions/power/power-cycle.ts";
import powerOff from "#functions/power/power-off.ts";
import powerOn from "#functions/power/power-on.ts";
import coldStart from "#functions/ups/cold-start.ts";
import { controlPlanes, endOf, rebuilt } from "../clusters.ts";
import { question } from "../reload.ts";
import { startRig } from "../rig.ts";

async function* whole() {
  yield Buffer.from("etcd of revision 7\nwhole");
}

/** cp-01 was cleared by hand (docs/how-to/control-plane.md#restore-etcd); cp-02 and cp-03 are off, with the data of the old cluster on their disks. */
async function twoOldMembersOff() {
  const rig = await startRig({
    machines: controlPlanes,
    etcd: true,
    functions: [etcdRestore, etcdBootstrap, coldStart, powerCycle, powerOff, powerOn, rebuild],
  });
  await rig.world.snapshots.store("test-old.db", whole());
  for (const name of ["cp-02", "cp-03"]) rig.world.machine(name).press("off");
  await rig.clock.sleep(60_000);
  rig.world.etcd.members = rig.world.etcd.members.filter(({ machine }) => machine !== "cp-01");
  const run = await rig.say("etcd-restore-requested", { machine: "cp-01", snapshot: "test-old.db" });
  return { rig, run };
}

test("a restore names the control planes that are off with old data, before a person agrees", async () => {
  const { rig, run } = await twoOldMembersOff();
  expect(await question(rig, run)).toMatch(/cp-02.*cp-03/);
});

test("after a restore, a cold start does not bring the members of the old cluster up", async () => {
  const { rig, run } = await twoOldMembersOff();
  await rig.answer(run, true);
  expect((await endOf(rig, run)).status).toBe("ok");
  const start = await rig.say("cold-start-requested", { reason: "the rest" });
  expect(await rig.ended(start)).toBe("failed");
  await rig.clock.sleep(600_000);
  // Two of three members of the old cluster are a majority: a second cluster.
  expect(["cp-02", "cp-03"].filter((name) => rig.world.machine(name).power() === "on")).toEqual([]);
});

test("neither a release nor a plain power on starts a member of the old cluster; a rebuild does", async () => {
  const { rig, run } = await twoOldMembersOff();
  await rig.answer(run, true);
  await endOf(rig, run);
  await rig.say("hold-released", { scope: "machine", name: "cp-02" });
  const on = await rig.say("power-on-requested", { machine: "cp-02" });
  expect(await endOf(rig, on)).toMatchObject({ status: "refused", reason: expect.stringContaining("lightsout rebuild cp-02") });
  expect(await rebuilt(rig, "cp-02")).toMatchObject({ status: "ok" });
  expect((await rig.runtime.ledger.of("cp-02")).oldEtcd).toBeUndefined();
});

test("a power cycle of a hung old member is refused with the two commands that restart it", async () => {
  const { rig, run } = await twoOldMembersOff();
  await rig.answer(run, true);
  await endOf(rig, run);
  const box = rig.world.machine("cp-03");
  box.press("on");
  await rig.clock.sleep(60_000);
  box.hang();
  const order = { machine: "cp-03", confirm: "cp-03" };
  const { reason } = await endOf(rig, await rig.say("power-cycle", { ...order, hard: true }));
  expect(reason).toContain("is on (lightsout power off cp-03 --hard --confirm cp-03), then lightsout power on cp-03 --confirm cp-03");
  expect(await endOf(rig, await rig.say("power-off-requested", { ...order, hard: true }))).toMatchObject({ status: "ok" });
  await rig.say("power-on-requested", order);
  await rig.until("it runs", async () => box.up());
});

test("a rebuild does not start a member of the old cluster while another one is on, and lets that one be rebuilt first", async () => {
  const { rig, run } = await twoOldMembersOff();
  await rig.answer(run, true);
  await endOf(rig, run);
  rig.world.machine("cp-03").press("on");
  const rebuilding = await rig.say("rebuild-requested", { machine: "cp-02" });
  expect(await question(rig, rebuilding)).toContain("Decline if it was the only member of that etcd");
  await rig.answer(rebuilding, true);
  await rig.until("it waits", async () => (await rig.summary(rebuilding))?.reason?.includes("cp-03 is on, and has old etcd data too"));
  expect(rig.world.machine("cp-02").power()).toBe("off");
  expect(await rebuilt(rig, "cp-03")).toMatchObject({ status: "ok" });
  expect(await endOf(rig, rebuilding)).toMatchObject({ status: "ok" });
});

test("a confirmed power on that is cancelled before it acts leaves the machine marked", async () => {
  const { rig, run } = await twoOldMembersOff();
  await rig.answer(run, true);
  await endOf(rig, run);
  await rig.say("freeze-requested", { reason: "wait" });
  const on = await rig.say("power-on-requested", { machine: "cp-02", confirm: "cp-02" });
  await rig.clock.sleep(60_000);
  await rig.say("run-cancel-requested", { run: on });
  await endOf(rig, on);
  expect((await rig.runtime.ledger.of("cp-02")).oldEtcd).toBeDefined();
});
