import { expect, test } from "vitest";
import { planEvent } from "#events";
import remove from "#functions/install/remove.ts";
import { previewRemoval } from "#functions/install/steps/preview.ts";
import powerOn from "#functions/power/power-on.ts";
import type { FakeMachineOptions } from "#functions/testing/mod.ts";
import { breakSystem, cluster, controlPlanes, wasUntouched } from "../../clusters.ts";
import { type Rig, shows, startRig } from "../../rig.ts";
import { approve, expectRemoved, lastReplica, outcome, question, request, sent } from "./site.ts";

const start = (worker: Partial<FakeMachineOptions> = {}) => cluster({ functions: [remove, powerOn], worker });

/** Approves the run, and freezes Lightsout as soon as the run has sent `verb`. Then calls `change`, and lets the run continue. */
async function changeAfter(rig: Rig, run: string, verb: string, change: () => unknown): Promise<string> {
  rig.world.api.drainMs = 4000;
  await rig.answer(run, true);
  await rig.until(verb, async () => (await sent(rig, run)).includes(verb));
  rig.stopFile = "STOP";
  await shows(rig, run, "STOP");
  await change();
  rig.stopFile = undefined;
  return outcome(rig, run);
}

test.each([
  ["gpu-02", "live", ["cordon", "os-shutdown", "delete-node"]],
  ["gpu-02", "wiped", ["cordon", "os-reset", "delete-node"]],
  ["gpu-02", "dead", ["cordon", "force-off", "taint-out-of-service", "delete-node"]],
  ["cp-01", "live", ["cordon", "etcd-remove-member", "os-shutdown", "delete-node"]],
  ["cp-02", "wiped", ["cordon", "etcd-remove-member", "os-reset", "delete-node"]],
  ["cp-02", "dead", ["cordon", "force-off", "taint-out-of-service", "etcd-remove-member", "delete-node"]],
])("%s, %s: the removal asks, and does what its plan has shown", async (machine, kind, acts) => {
  const rig = await start({ disposable: true });
  const box = rig.world.machine(machine);
  box.pods = [{ name: "db-0", owner: "StatefulSet/db" }];
  if (kind === "dead") await breakSystem(rig, machine);
  const data = { machine, wipe: kind === "wiped" };
  const [plan] = await planEvent(rig.runtime, { type: "removal-requested", data, origin: "operator", source: "test", actor: "alice" });
  expect(plan?.stops).toBeUndefined();
  expect(plan?.steps.filter(({ verdicts }) => verdicts).map(({ what }) => what.split(" ")[0])).toEqual(acts);

  const run = await request(rig, machine, data);
  const asked = await question(rig, run);
  expect(asked).toMatch(data.wipe ? /This wipes \/dev\/.*serial .*db-0/ : /not wiped.*db-0/);
  expect(asked.includes("Two voters tolerate no failure")).toBe(machine !== "gpu-02");
  const shown = previewRemoval({ journal: await rig.journal(run), member: { machine: box.facts }, request: data }).filter(
    ({ is }) => is === "act",
  );
  expect(shown).toHaveLength(acts.length + (kind === "dead" ? 0 : 1));
  wasUntouched(box);

  expect(await approve(rig, run)).toBe("ok");
  expect(await sent(rig, run)).toEqual(acts);
  expect(box.did).toMatchObject({ drain: kind === "dead" ? 0 : 1, wipe: Number(data.wipe) });
  expect(await rig.world.snapshots.list()).toHaveLength(machine === "gpu-02" ? 0 : 1);
  await expectRemoved(rig, machine);

  const again = await request(rig, machine);
  expect(await question(rig, again)).toMatch(/not wiped by this run.*unless that was already done/);
  expect([await approve(rig, again), await sent(rig, again)]).toEqual(["ok", []]);
});

test("a declined removal changes nothing", async () => {
  const rig = await start();
  const run = await request(rig);
  await rig.answer(run, false);
  expect(await outcome(rig, run)).toContain("denied");
  wasUntouched(rig.box);
  expect((await rig.runtime.ledger.of("gpu-02")).want).toBeUndefined();
});

test("where wipes need a second person, so does a removal", async () => {
  const rig = await startRig({
    machines: ["gpu-01", "gpu-02"],
    functions: [remove],
    approvals: { wipes: "somebody-else", fleet: "anybody" },
  });
  const run = await request(rig);
  await approve(rig, run);
  wasUntouched(rig.world.machine("gpu-02"));
  await rig.answer(run, true, "bob");
  expect(await outcome(rig, run)).toBe("ok");
});

const refusals: [string, string, object, (rig: Rig) => unknown, string][] = [
  ["another control plane is down", "cp-01", {}, (rig) => breakSystem(rig, "cp-02"), "etcd could lose quorum"],
  ["two control planes are left", "cp-01", {}, async (rig) => approve(rig, await request(rig, "cp-02")), "not a majority"],
  [
    "a boot mirror is to be wiped",
    "gpu-02",
    { wipe: true },
    ({ box }) => box.system.disks.push({ device: "/dev/md127", size: 4e12, found: [], system: true }),
    "RAID mirror /dev/md127",
  ],
  ["a dead machine is to be wiped", "gpu-02", { wipe: true }, breakSystem, "without --wipe"],
  [
    "the declared disk is missing",
    "gpu-02",
    { wipe: true },
    ({ world }) => world.configs.declare("gpu-02", { disk: { serial: "X" } }),
    "serial X",
  ],
  [
    "it has a last replica",
    "gpu-02",
    {},
    ({ world }) => Object.assign(world.storage, { removalEffects: async () => [lastReplica] }),
    "Evict its replicas",
  ],
  [
    "the storage cannot be read",
    "gpu-02",
    {},
    ({ world }) => Object.assign(world.storage, { removalEffects: () => Promise.reject(new Error("no answer")) }),
    "no answer",
  ],
  [
    "the Talos role is too weak",
    "cp-01",
    {},
    ({ ports }) => Object.assign(ports.talos, { credential: () => ({ roles: ["os:operator"] }) }),
    "os:admin",
  ],
];

test.each(refusals)("it stops before the question if %s", async (_, machine, more, prepare, why) => {
  const rig = await start();
  await prepare(rig);
  expect(await outcome(rig, await request(rig, machine, more))).toContain(why);
  wasUntouched(rig.world.machine(machine));
  expect((await rig.runtime.ledger.of(machine)).want).toBeUndefined();
});

test("the only control plane is not removed, even with --confirm, and you are not told to move its data", async () => {
  const rig = await cluster({ functions: [remove], machines: controlPlanes.slice(0, 1) });
  Object.assign(rig.world.storage, { removalEffects: async () => [lastReplica] });
  expect(await outcome(rig, await request(rig, "cp-01", { confirm: "cp-01" }))).toContain("would destroy the cluster");
});

test("of two control planes that are removed at once, one stays", async () => {
  const rig = await start();
  const runs = [await request(rig, "cp-01"), await request(rig, "cp-02")];
  await Promise.all(runs.map((run) => rig.answer(run, true)));
  expect((await Promise.all(runs.map(rig.ended))).toSorted()).toEqual(["ok", "refused"]);
  expect(rig.world.etcd.members).toHaveLength(2);
});

test("of two machines with the only replicas that are removed at once, one stays", async () => {
  const rig = await start();
  const names = ["gpu-01", "gpu-02"];
  const left = () => names.filter((name) => rig.world.machine(name).node.exists);
  Object.assign(rig.world.storage, { replicated: true, removalEffects: async () => (left().length === 2 ? [] : [lastReplica]) });
  const runs = await Promise.all(names.map((name) => request(rig, name)));
  await Promise.all(runs.map((run) => rig.answer(run, true)));
  expect((await Promise.all(runs.map(rig.ended))).toSorted()).toEqual(["ok", "refused"]);
  wasUntouched(rig.world.machine(left()[0] ?? ""));
});

test("the drain waits for healthy storage", async () => {
  const rig = await start();
  rig.world.storage.healthy = false;
  const run = await request(rig);
  await rig.answer(run, true);
  await shows(rig, run, "the storage is not healthy");
  wasUntouched(rig.box);
  rig.world.storage.healthy = true;
  expect(await outcome(rig, run)).toBe("ok");
});

test("the data of a dead machine is given up in a question of its own", async () => {
  const rig = await start();
  Object.assign(rig.world.storage, { healthy: false, removalEffects: async () => [lastReplica] });
  await breakSystem(rig);
  const run = await request(rig);
  expect(await question(rig, run)).toContain("last replica of db. Give up the data on gpu-02?");
  expect(await approve(rig, run)).toContain("Remove gpu-02 from the cluster?");
  expect(await approve(rig, run)).toBe("ok");
});

test("a replica that becomes the last one during the drain stops the wipe", async () => {
  const rig = await start();
  const run = await request(rig, "gpu-02", { wipe: true });
  const loseCopy = () => Object.assign(rig.world.storage, { removalEffects: async () => [lastReplica] });
  expect(await changeAfter(rig, run, "cordon", loseCopy)).toContain("could lose data");
  expect([rig.box.did.reset, rig.box.node.unschedulable]).toEqual([0, false]);
});

test("a machine that dies during the question is asked about again", async () => {
  const rig = await start();
  const run = await request(rig);
  await question(rig, run);
  await breakSystem(rig);
  expect(await approve(rig, run)).toContain("it will be forced off");
  wasUntouched(rig.box);
});

test("local data that appears during the question is asked about again", async () => {
  const rig = await start();
  const run = await request(rig);
  await question(rig, run);
  rig.box.pods.push({ name: "db-0", owner: "StatefulSet/db", irreplaceable: "local-volume" });
  expect(await approve(rig, run)).toMatch(/lose their local data: \S*db-0/);
  wasUntouched(rig.box);
});

test("a Node that somebody else deletes meanwhile is not deleted again", async () => {
  const rig = await start();
  const run = await request(rig);
  expect(await changeAfter(rig, run, "os-shutdown", () => Object.assign(rig.box.node, { exists: false }))).toBe("ok");
  expect(await sent(rig, run)).toEqual(["cordon", "os-shutdown"]);
});

test("power on returns a removed worker to service", async () => {
  const rig = await start();
  await approve(rig, await request(rig));
  expect(await outcome(rig, await rig.say("power-on-requested", { machine: "gpu-02" }))).toBe("ok");
  expect([rig.box.isReady(), (await rig.runtime.ledger.of("gpu-02")).removed]).toEqual([true, undefined]);
});

test("a Node is not deleted if somebody powers its machine on again", async () => {
  const rig = await start();
  const run = await request(rig);
  const pressButton = async () => {
    rig.box.press("on");
    await rig.clock.sleep(5000);
  };
  expect(await changeAfter(rig, run, "os-shutdown", pressButton)).toContain("not off");
  expect(rig.box.node.deletions).toBe(0);
});

test("a Node is not deleted if its BMC falsely reports off", async () => {
  const rig = await start();
  rig.box.bmc.reads = { state: "off", raw: "Off" };
  expect(await outcome(rig, await request(rig))).toContain("reports off, but");
  wasUntouched(rig.box);
});

test("a dead machine that returns while its removal waits keeps its power", async () => {
  const rig = await start();
  rig.box.isolate();
  await rig.clock.sleep(60_000);
  rig.stopFile = "STOP";
  const run = await request(rig);
  await rig.answer(run, true);
  await shows(rig, run, "STOP");
  rig.box.isolate(false);
  await rig.clock.sleep(60_000);
  rig.stopFile = undefined;
  expect(await outcome(rig, run)).toContain("It has started again");
  wasUntouched(rig.box);
  expect((await rig.runtime.ledger.of("gpu-02")).want).toBeUndefined();
});

test("a control plane with only an outlet leaves etcd", async () => {
  const rig = await cluster({ functions: [remove], machines: controlPlanes.map((one) => ({ ...one, withoutBmc: true, outlets: 1 })) });
  const run = await request(rig, "cp-02");
  expect(await approve(rig, run)).toContain("outlet");
  expect(await approve(rig, run)).toBe("ok");
  await expectRemoved(rig, "cp-02");
});
