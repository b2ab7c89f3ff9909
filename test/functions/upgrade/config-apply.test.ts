import { expect, test } from "vitest";
import { LightsoutError } from "#events";
import configApply from "#functions/upgrade/config-apply.ts";
import configRollout from "#functions/upgrade/config-rollout.ts";
import { controlPlanes } from "../clusters.ts";
import { lastOf, type Rig, startRig } from "../rig.ts";

const names = ["w-1", "w-2", "w-3"];

async function start(patch: string[], { talos = "v1.13.9", others = [] } = {}) {
  const machines = [...names.map((name) => ({ name, talos })), ...others];
  const rig = await startRig({ machines, etcd: others.length > 0, functions: [configRollout, configApply] });
  for (const { name } of machines) rig.world.configs.patches.set(name, patch);
  return rig;
}

async function asked(rig: Rig, data = {}) {
  const run = await rig.say("config-rollout-requested", data);
  await rig.until("it asks", async () => (await rig.summary(run))?.status === "asking");
  return { run, ...(await rig.journal(run)).find(({ is }) => is === "asked") };
}

async function approved(rig: Rig, data = {}) {
  const { run } = await asked(rig, data);
  await rig.answer(run, true);
  return run;
}

const having = (rig: Rig, line: string) =>
  rig.world.machines().flatMap(({ name, system }) => (system.configuration?.includes(line) ? name : []));
const counts = (rig: Rig, what: string) => rig.world.machines().map(({ did }) => did[what]);
const actsOf = async (rig: Rig, machine: string) =>
  (await rig.journal((await rig.runsOf(machine))[0].run)).flatMap((entry) => (entry.is === "intent" ? entry.step : []));

test("tries a change, keeps it, and drains nothing", async () => {
  const rig = await start(["sysctl: 1"], { others: controlPlanes });
  const { ask, plan, run } = await asked(rig);
  expect(ask).toBe("Apply the declared configuration to 6 machines in this order, 2 of them as canaries? None is rebooted.");
  expect(plan.changes).toEqual([{ machines: [...names, "cp-01", "cp-02", "cp-03"], lines: ["+ sysctl: 1"] }]);
  expect(counts(rig, "apply")).toEqual(Array(6).fill(0));
  await rig.answer(run, true);
  expect(await rig.ended(run)).toBe("ok");
  await rig.clock.sleep(600_000);
  expect(having(rig, "sysctl")).toHaveLength(6);
  expect(await actsOf(rig, "w-2")).toEqual(["try the configuration", "write it to the disk"]);
  expect([...counts(rig, "cordon"), ...counts(rig, "reboot")]).toEqual(Array(12).fill(0));
  const again = await rig.say("config-rollout-requested", {});
  expect([await rig.ended(again), await lastOf(rig, again)]).toEqual(["ok", expect.stringContaining("All 6 already run the declared")]);
});

test("drains and reboots for a change that Talos refuses to try", async () => {
  const rig = await start(["files: motd"]);
  const { ask, run } = await asked(rig);
  expect(ask).toContain("3 of them are drained and rebooted");
  await rig.answer(run, true);
  expect(await rig.ended(run)).toBe("ok");
  expect(await actsOf(rig, "w-2")).toEqual(["cordon", "write it to the disk", "restart"]);
  expect([having(rig, "motd"), counts(rig, "drain"), counts(rig, "uncordon")]).toEqual([names, [1, 1, 1], [1, 1, 1]]);
  expect(rig.world.violations()).toEqual([]);
});

test("Talos 1.14 takes a file without a reboot, and the plan says that it waits for one", async () => {
  const rig = await start(["files: motd"], { talos: "v1.14.0" });
  const { plan, run } = await asked(rig, { machines: ["w-1"], skipBootTest: true });
  expect(plan.changes[0].lines.slice(-2)).toEqual(["Takes effect only at boot: files", expect.stringContaining("No reboot tests this")]);
  await rig.answer(run, true);
  expect(await rig.ended(run)).toBe("ok");
  expect(await rig.ended(await approved(rig, { machines: ["w-2"], reboot: true }))).toBe("ok");
  expect(await actsOf(rig, "w-2")).toEqual(["cordon", "try the configuration", "write it to the disk", "restart"]);
  expect([having(rig, "motd"), counts(rig, "reboot")]).toEqual([
    ["w-1", "w-2"],
    [0, 1, 0],
  ]);
});

test.each([
  ["its network", ({ system }, on) => Object.assign(system.faults, { silent: on }), "no answer"],
  ["its kubelet", ({ host }, on) => Object.assign(host, { sick: on ? "PLEG is not healthy" : undefined }), "not ready"],
])("a change that breaks %s is reverted by Talos, and stops at the canary", async (_, breaks, why) => {
  const rig = await start(["bad: 1"]);
  const run = await approved(rig);
  const box = rig.world.machine("w-1");
  await rig.until("it is on trial", () => having(rig, "bad").length > 0);
  breaks(box, true);
  await rig.until("it is reverted", () => having(rig, "bad").length === 0);
  breaks(box, false);
  expect(await rig.ended(run)).toBe("failed");
  expect(await lastOf(rig, run)).toMatch(new RegExp(`${why}.*Talos has rolled it back.*Not started: w-2, w-3`));
  expect(counts(rig, "apply")).toEqual([1, 0, 0]);
});

test("a trial that a freeze outlasts is not made permanent", async () => {
  const rig = await start(["sysctl: 1"]);
  const run = await approved(rig);
  await rig.until("it is on trial", () => having(rig, "sysctl").length > 0);
  await rig.say("freeze-requested", { reason: "wait" });
  await rig.clock.sleep(600_000);
  await rig.say("freeze-released", {});
  expect(await rig.ended(run)).toBe("failed");
  expect(await lastOf(rig, run)).toContain("no longer runs the configuration that was on trial");
  expect(having(rig, "sysctl")).toEqual([]);
});

test.each([
  ["the files", (rig) => rig.world.configs.patches.set("w-1", ["sysctl: 2"])],
  ["the machine", (rig) => Object.assign(rig.world.machine("w-1").system, { configuration: "machine: by hand\n" })],
])("a yes does not cover what has changed in %s since", async (_, change) => {
  const rig = await start(["sysctl: 1"]);
  const { run } = await asked(rig);
  change(rig);
  await rig.answer(run, true);
  expect(await rig.ended(run)).toBe("failed");
  expect(await lastOf(rig, run)).toContain("has changed since it was approved");
  expect(counts(rig, "apply")).toEqual([0, 0, 0]);
});

test.each([
  ["secret: hunter2", "it would change secrets of the cluster"],
  ["mistake: unknown key", "Talos v1.13.9 refuses it: unknown key"],
])("does not start with %s", async (line, why) => {
  const rig = await start([line]);
  const run = await rig.say("config-rollout-requested", {});
  expect([await rig.ended(run), await lastOf(rig, run)]).toEqual(["refused", expect.stringContaining(why)]);
  expect(JSON.stringify(await rig.journal(run))).not.toContain("hunter2");
});

test("leaves the version of Kubernetes as it runs", async () => {
  const rig = await start(["sysctl: 1"]);
  rig.world.configs.declare("w-1", { kubernetes: "v1.37.0" });
  expect(await rig.ended(await approved(rig, { machines: ["w-1"] }))).toBe("ok");
  expect([having(rig, "sysctl"), having(rig, "v1.37.0")]).toEqual([["w-1"], []]);
});

test.each([1, 2])("reboots one of %i control planes only with its name repeated", async (count) => {
  const rig = await start(["files: motd"], { others: controlPlanes.slice(0, count) });
  const { plan, run } = await asked(rig);
  expect(plan.left["cp-01"]).toContain("lightsout config apply cp-01 --confirm cp-01");
  await rig.answer(run, false);
  expect(await rig.ended(await approved(rig, { machines: ["cp-01"], confirm: "cp-01" }))).toBe("ok");
  expect(having(rig, "motd")).toEqual(["cp-01"]);
  expect(await rig.world.snapshots.list()).toHaveLength(1);
});

test("does not reboot the only control plane without a place for snapshots", async () => {
  const rig = await start(["files: motd"], { others: controlPlanes.slice(0, 1) });
  rig.world.snapshots.list = () => Promise.reject(new LightsoutError("LO_NOT_CONFIGURED", "No place is set", { hint: "Set snapshots" }));
  const run = await rig.say("config-rollout-requested", { machines: ["cp-01"], confirm: "cp-01" });
  expect([await rig.ended(run), await lastOf(rig, run)]).toEqual(["refused", expect.stringContaining("only after a snapshot of etcd")]);
  expect(having(rig, "motd")).toEqual([]);
});
