import { expect, test } from "vitest";
import { controlPlanes } from "../clusters.ts";
import { startConfigSite } from "./config-site.ts";

const names = controlPlanes.map(({ name }) => name);
const counts = ({ rig }, what: string) => names.map((name) => rig.world.machine(name).did[what]);

test.each([
  [{}, "The reboot of cp-01 tests this", [1, 0, 0]],
  [{ skipBootTest: true }, "No reboot tests this", [0, 0, 0]],
])("the plan names a change that takes effect at boot: %o", async (data, says, reboots) => {
  const site = await startConfigSite({}, controlPlanes);
  site.declare(["etcd: metrics"], names);
  const { ask, run } = await site.plan(data);
  expect(ask).toContain(`Takes effect only at boot: etcd. ${says}`);
  await site.rig.answer(run, true);
  expect(await site.end(run)).toMatchObject({ status: "ok" });
  expect([counts(site, "reboot"), counts(site, "apply")]).toEqual([reboots, [2, 2, 2]]);
});

test("a canary without the change does not stand in for machines with it", async () => {
  const site = await startConfigSite({}, controlPlanes);
  site.declare(["etcd: metrics"], names);
  site.declare(["label: a"], ["cp-01"]);
  expect((await site.plan()).order.map(({ reboots }) => reboots)).toEqual([false, true, false]);
});

test("a rollout stops if the canary that was to reboot is held", async () => {
  const site = await startConfigSite({}, controlPlanes);
  site.declare(["etcd: metrics"], names);
  const { run } = await site.plan();
  await site.rig.say("hold-requested", { scope: "machine", name: "cp-01", reason: "cables" });
  await site.rig.answer(run, true);
  expect([(await site.end(run)).reason, counts(site, "apply")]).toEqual([expect.stringContaining("no reboot has tested"), [0, 0, 0]]);
});

test.each([
  { line: "badFile: /etc/multipath.conf", machine: "w-01", count: 3, why: "not allowed outside of /var" },
  { line: "files: motd\nbadModule: zfs", machine: "w-01", count: 3, why: "kernel module zfs" },
  { line: "files: motd\nunconfiguredExtension: nut-client", machine: "w-01", count: 3, why: "extension service config" },
  { line: "badEtcdFlag: typo", machine: "cp-01", count: 3, why: "etcd" },
  { line: "badEtcdFlag: typo", machine: "cp-01", count: 1, why: "etcd" },
])("restores the old configuration after a boot with $line, with $count control planes", async ({ count, line, machine, why }) => {
  const site = await startConfigSite({}, controlPlanes.slice(0, count));
  const box = site.rig.world.machine(machine);
  const old = box.system.configuration;
  site.declare([line], [machine]);
  await site.apply(count === 1 ? { confirm: machine } : {});
  const { ask, run } = await site.offer(machine);
  expect(ask).toContain(why);
  await site.rig.answer(run, true);
  expect(await site.end(run)).toMatchObject({ code: "rolled-back" });
  expect([box.system.configuration, box.isReady(), box.node.unschedulable, box.did.reboot]).toEqual([old, true, false, 2]);
  expect([await site.runs(machine), site.rig.ports.restrictions.trials.previous.size]).toEqual([[], 0]);
  expect(JSON.stringify(await site.rig.journal(run))).not.toContain("installer: ");
});

test.each(["is declined", "is open", "cannot be kept"])("a correction follows a failed boot whose offer %s", async (fate) => {
  const site = await startConfigSite();
  site.declare(["badFile: /etc/multipath.conf"]);
  await site.apply();
  const { run } = await site.offer("w-01");
  if (fate === "cannot be kept") site.rig.ports.restrictions.trials.previous.clear();
  if (fate !== "is open") {
    await site.rig.answer(run, fate !== "is declined");
    expect((await site.end(run)).reason).toContain("lightsout config apply w-01");
    await site.pass(3);
    expect((await site.rig.runtime.ledger.of("w-01")).quarantine).toBeDefined();
  }
  site.declare(["files: fixed"]);
  const correction = await site.apply({ machines: ["w-01"] });
  await site.pass(10);
  expect((await site.rig.summary(correction)).outcome).toMatchObject({ status: "ok" });
  expect([site.serves(), (await site.rig.runtime.ledger.of("w-01")).quarantine]).toEqual([true, undefined]);
});

test("the offer ends when somebody else has restored the machine, and the rollout stops", async () => {
  const site = await startConfigSite();
  const old = site.box.system.configuration;
  site.declare(["badFile: /etc/multipath.conf"]);
  const run = await site.apply({ machines: ["w-01"] });
  await site.offer("w-01");
  site.box.system.staged = old;
  site.box.goDown("kexec");
  await site.pass(10);
  expect([(await site.rig.summary(run)).outcome?.status, site.box.did.apply]).toEqual(["failed", 1]);
});

test("refuses to encrypt an existing volume, and allows undoing that", async () => {
  const site = await startConfigSite();
  site.declare(["badVolume: EPHEMERAL"]);
  const { ask, run } = await site.plan();
  expect([ask, (await site.end(run)).reason]).toEqual([undefined, expect.stringContaining("cannot encrypt an existing volume")]);
  site.declare([]);
  site.box.system.configuration += "badVolume: EPHEMERAL\n";
  expect(await site.end(await site.apply())).toMatchObject({ status: "ok" });
});
