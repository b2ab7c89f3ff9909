import { expect, test, vi } from "vitest";
import { batteryOffRequested } from "#events";
import { nothing } from "../repair/site.ts";
import { startConfigSite } from "./config-site.ts";

const one = { machines: ["w-01"] };

test.each([
  ["badKubeletFlag: max-pod", "unknown flag: --max-pod"],
  ["badAddress: 10.9.9.9", "no answer"],
  ["badSysctl: vm.nr_hugepage", "kernel parameter proc.sys.vm.nr_hugepage"],
  ["badModule: nvidia", "kernel module nvidia"],
])("a trial of %s ends as rolled back, and starts no recovery", async (line, why) => {
  const site = await startConfigSite({ repair: "power-cycle" });
  site.declare([line]);
  expect((await site.end(await site.apply())).reason).toContain("Not started: w-02, w-03");
  expect(await site.end((await site.runOf("w-01")).run)).toMatchObject({ code: "rolled-back", reason: expect.stringContaining(why) });
  await site.pass(10);
  expect([await site.runs(), site.done(), site.serves()]).toEqual([[], nothing, true]);
});

test("a setting that was unapplied before does not fail another change", async () => {
  const site = await startConfigSite();
  site.box.system.configuration += "badSysctl: vm.typo\nbadModule: zfs\n";
  site.declare(["badSysctl: vm.typo", "badModule: zfs", "label: a"]);
  expect(await site.end(await site.apply(one))).toMatchObject({ status: "ok" });
});

test.each([
  { reboot: false, cancels: false },
  { reboot: true, cancels: false },
  { reboot: false, cancels: true },
])("a machine that dies in its trial is recovered after it: %o", async ({ cancels, reboot }) => {
  const site = await startConfigSite();
  site.declare(["label: a"]);
  const run = await site.apply({ ...one, reboot });
  await site.onTrial();
  site.box.hang();
  if (cancels) await site.rig.say("run-cancel-requested", { run });
  await site.pass(6);
  expect(await site.runs()).toEqual([]);
  await site.pass(12);
  expect([site.done().off, site.serves(), site.box.system.configuration.includes("label")]).toEqual([1, true, false]);
});

test.each(["badAddress: 10.9.9.9", "badKubeletFlag: max-pod"])("a cancelled trial of %s starts no recovery or repair", async (line) => {
  const site = await startConfigSite({ repair: "power-cycle" });
  site.declare([line]);
  const run = await site.apply(one);
  await site.onTrial();
  await site.rig.say("run-cancel-requested", { run });
  await site.pass(15);
  expect([await site.runs(), site.done(), site.serves()]).toEqual([[], nothing, true]);
});

test("a hard power cycle takes over from a trial", async () => {
  const site = await startConfigSite();
  site.declare(["badAddress: 10.9.9.9"]);
  await site.apply(one);
  await site.onTrial();
  expect(await site.end(await site.rig.say("power-cycle", { machine: "w-01", hard: true }))).toMatchObject({ status: "ok" });
  expect([(await site.runOf("w-01")).outcome.status, site.serves()]).toEqual(["superseded", true]);
});

async function cancelledTrial(talos = "v1.13.9") {
  const site = await startConfigSite({ talos });
  site.declare(["label: a"], ["w-01"]);
  const run = await site.apply(one);
  await site.onTrial();
  await site.rig.say("run-cancel-requested", { run });
  await site.end(run);
  return site;
}

test.each(["v1.9.6", "v1.13.9"])("a second order after a cancelled trial shows the difference and stores it, on %s", async (talos) => {
  const site = await cancelledTrial(talos);
  const { changes, run } = await site.plan(one);
  expect(changes[0].lines).toEqual(["+ label: a"]);
  await site.rig.answer(run, true);
  expect(await site.end(run)).toMatchObject({ status: "ok" });
  await site.pass(10);
  expect(site.box.system).toMatchObject({ configuration: expect.stringContaining("label: a"), staged: undefined });
});

test("a cancelled trial is compared again when its time is over", async () => {
  const site = await cancelledTrial();
  await site.pass(9);
  expect((await site.machineEntries()).map(({ id }) => id)).toContain("drift/configuration");
});

test("a trial whose timer somebody has stopped is drift, and can be stored", async () => {
  const site = await cancelledTrial();
  await site.rig.ports.talos.of("w-01").diffConfiguration(site.box.system.configuration, "auto");
  await site.pass(9);
  expect(await site.rig.ports.history.drift("w-01")).toMatchObject([{ running: expect.stringContaining("only on trial") }]);
  expect(await site.end(await site.apply(one))).toMatchObject({ status: "ok" });
  await site.pass(1);
  expect([site.box.system.staged, await site.rig.ports.history.drift("w-01")]).toEqual([undefined, []]);
});

test("no trial is sent that cannot be recorded, and you are notified", async () => {
  const site = await startConfigSite();
  site.rig.ports.restrictions.trials.set = () => Promise.reject(new Error("the disk is full"));
  site.declare(["label: a"]);
  await site.apply(one);
  await site.pass(20);
  expect([site.box.did.apply, JSON.stringify(await site.machineEntries())]).toEqual([0, expect.stringContaining("the disk is full")]);
});

test("a kubelet that dies in a cancelled trial is repaired only after the trial", async () => {
  const site = await startConfigSite({ repair: "power-cycle" });
  site.declare(["label: a"]);
  const run = await site.apply(one);
  await site.onTrial();
  site.box.sickness.begin("dead-kubelet");
  await site.rig.say("run-cancel-requested", { run });
  await site.pass(6.5);
  expect(site.done()).toEqual(nothing);
  await site.pass(10);
  expect([site.done().restarts, site.serves()]).toEqual([["kubelet"], true]);
});

test("a timeout while the approved configuration is composed is retried", async () => {
  const site = await startConfigSite();
  site.declare(["label: a"]);
  const { run } = await site.plan(one);
  const { render } = site.rig.world.configs;
  const slowly = (...given) => site.pass(0.5).then(() => render(...given));
  // The first call compares, and the second is for the trial.
  vi.spyOn(site.rig.world.configs, "render").mockImplementationOnce(render).mockImplementationOnce(slowly);
  await site.rig.answer(run, true);
  const { reason, status } = await site.end(run);
  expect([status, site.box.did.apply], reason).toEqual(["ok", 2]);
});

const batteryLow = { machine: "w-01", reason: "the battery is low" };

test.each([
  ["a UPS shutdown", "superseded", (rig) => rig.runtime.bus.publish(batteryOffRequested, batteryLow, { id: "ups", source: "test" })],
  ["a hard power-off", "superseded", (rig) => rig.say("power-off-requested", { machine: "w-01", hard: true })],
  ["a power-off", "refused", (rig) => rig.say("power-off-requested", { machine: "w-01" })],
])("%s ends a trial, and nothing is stored", async (_, status, request) => {
  const site = await startConfigSite();
  site.declare(["label: a"]);
  await site.apply(one);
  await site.onTrial();
  await request(site.rig);
  await site.pass(3);
  expect([(await site.runOf("w-01")).outcome.status, site.box.power(), site.box.did.apply]).toEqual([status, "off", 1]);
});
