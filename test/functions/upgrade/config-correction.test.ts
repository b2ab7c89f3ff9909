import { expect, test } from "vitest";
import { controlPlanes } from "../clusters.ts";
import { shows } from "../rig.ts";
import { startConfigSite } from "./config-site.ts";

const one = { machines: ["w-01"] };
const badFile = "badFile: /etc/multipath.conf";

test.each([
  [badFile, "w-01", 1],
  [badFile, "cp-01", 1],
  ["badVolume: EPHEMERAL", "w-01", 1],
  ["badEtcdFlag: typo", "cp-01", 1],
  ["badKubeletFlag: max-pod", "w-01", 0],
  ["unconfiguredExtension: nut-client", "w-01", 0],
])("corrects %s on %s", async (line, machine, reboots) => {
  const site = await startConfigSite({}, controlPlanes);
  const box = await site.bootWith(line, machine);
  const { ask, run } = await site.plan({ machines: [machine] });
  expect([ask, box.did.apply]).toEqual([expect.stringContaining(`Broken now: ${machine}`), 0]);
  await site.rig.answer(run, true);
  await site.pass(10);
  expect((await site.rig.summary(run)).outcome).toMatchObject({ status: "ok" });
  expect([box.boot.isFinished(), box.node.unschedulable, box.did.reboot, box.did.off]).toEqual([true, false, reboots, 0]);
  expect([box.system.configuration, site.rig.world.violations()]).toEqual([site.rig.world.configs.text(machine), []]);
  expect(await site.rig.runtime.attention.all()).toEqual([]);
});

test.each([1, 2])("corrects etcd on one of %i control planes while the cluster is down, with its name repeated", async (count) => {
  const site = await startConfigSite({}, controlPlanes.slice(0, count));
  const box = await site.bootWith("badEtcdFlag: typo", "cp-01");
  await expect(site.rig.ports.cluster.nodes()).rejects.toThrow();
  expect((await site.plan({ machines: ["cp-01"] })).left["cp-01"]).toContain("--confirm cp-01");
  expect(await site.end(await site.apply({ machines: ["cp-01"], confirm: "cp-01" }))).toMatchObject({ status: "ok" });
  expect([box.boot.isFinished(), box.did.reboot]).toEqual([true, 1]);
});

test("corrects three control planes that have all lost etcd", async () => {
  const site = await startConfigSite({}, controlPlanes);
  for (const { name } of controlPlanes) await site.bootWith("badEtcdFlag: typo", name);
  for (const { name } of controlPlanes) await site.apply({ machines: [name], confirm: name }).then(() => site.pass(12));
  const states = controlPlanes.map(({ name }) => site.rig.world.machine(name)).map(({ boot, did }) => [boot.isFinished(), did.reboot]);
  expect(states).toEqual(Array(3).fill([true, 1]));
});

test("does not reboot a broken control plane whose etcd the quorum needs", async () => {
  const site = await startConfigSite({}, controlPlanes);
  const box = await site.bootWith("unconfiguredExtension: nut-client", "cp-01");
  const order = { machines: ["cp-01"], confirm: "cp-01", reboot: true };
  const { run } = await site.plan(order);
  await site.bootWith("badEtcdFlag: typo", "cp-02");
  await site.rig.answer(run, true);
  expect([(await site.end(run)).reason, box.did.reboot]).toEqual([expect.stringContaining("could lose quorum"), 0]);
  expect((await site.plan(order)).left["cp-01"]).toContain("Fix the other control planes first");
});

test("the plan of the fleet leaves a broken machine out, and says what the others wait for", async () => {
  const site = await startConfigSite({}, controlPlanes);
  await site.bootWith("badEtcdFlag: typo", "cp-01");
  site.declare(["label: a"]);
  const { ask, left, run } = await site.plan();
  expect(left["cp-01"]).toMatch(/etcd.*lightsout config apply cp-01/);
  expect(ask).toMatch(/cp-02 cannot start yet: .*cp-01/);
  await site.rig.answer(run, true);
  await shows(site.rig, run, "missing cp-01");
  expect(await site.end(await site.apply({ machines: ["cp-01"], reboot: true }))).toMatchObject({ status: "ok" });
  expect(await site.end(run)).toMatchObject({ status: "ok" });
});

test("broken machines go first, and are no canaries", async () => {
  const site = await startConfigSite();
  await site.bootWith(badFile, "w-02");
  await site.bootWith(badFile, "w-03");
  site.declare(["label: a"]);
  const { order, run } = await site.plan({ machines: ["w-01", "w-02", "w-03"] });
  expect(order.map(({ canary, machine }) => `${machine} ${canary}`)).toEqual(["w-02 false", "w-03 false", "w-01 true"]);
  await site.rig.answer(run, true);
  expect(await site.end(run)).toMatchObject({ status: "ok" });
});

test("a correction that does not help is rolled back", async () => {
  const site = await startConfigSite();
  await site.bootWith("badKubeletFlag: max-pod");
  site.declare(["badKubeletFlag: maxpods"]);
  expect((await site.end(await site.apply(one))).reason).toMatch(/unknown flag: --maxpods.*Talos has rolled it back/);
});

test("the recovery that a cancelled correction leaves waits for the trial", async () => {
  const site = await startConfigSite();
  await site.bootWith("badKubeletFlag: max-pod");
  site.declare(["badAddress: 10.9.9.9"]);
  const run = await site.apply(one);
  await site.onTrial();
  await site.rig.say("run-cancel-requested", { run });
  await site.pass(15);
  expect(site.done().off).toBe(0);
});

test.each([
  ["a hold", ({ rig }) => rig.say("hold-requested", { scope: "machine", name: "w-01", reason: "cables" }), false],
  ["another identity", ({ box }) => Object.assign(box.system.faults.identity, { uuid: "4c4c4544-1111-2222-3333-444455556666" }), false],
  ["a freeze", ({ rig }) => rig.say("freeze-requested", { reason: "wait" }), true],
])("%s stops a correction", async (_, stop, stillAsks) => {
  const site = await startConfigSite();
  await site.bootWith(badFile);
  const { run } = await site.plan(one);
  await stop(site);
  await site.rig.answer(run, true);
  await site.pass(10);
  expect([site.box.did.apply, site.box.did.reboot, (await site.plan(one)).ask !== undefined]).toEqual([0, 0, stillAsks]);
});

test("after a failed correction, the advice for the drift starts with the machine's health", async () => {
  const site = await startConfigSite();
  site.declare(["label: a"], ["w-01"]);
  await site.end(await site.rig.say("drift-check-requested", {}));
  await site.pass(5);
  site.box.sickness.begin("dead-kubelet", { curedBy: "hands" });
  await site.pass(8);
  expect(await site.end(await site.apply(one))).toMatchObject({ status: "failed" });
  await site.pass(10);
  const drift = (await site.rig.runtime.attention.all()).find(({ id }) => id === "drift/configuration");
  expect(JSON.stringify(drift)).toContain("First make sure that w-01 is healthy");
});
