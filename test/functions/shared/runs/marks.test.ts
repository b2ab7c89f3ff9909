import { expect, onTestFinished, test } from "vitest";
import { keepAttention } from "#events";
import rebuild from "#functions/install/rebuild.ts";
import { defineFunction, powerCycle, powerOn } from "#functions/mod.ts";
import cycles from "#functions/power/power-cycle.ts";
import switchesOff from "#functions/power/power-off.ts";
import switchesOn from "#functions/power/power-on.ts";
import { findInCluster } from "#functions/recovery/controllers/problems.ts";
import upgrade from "#functions/upgrade/upgrade.ts";
import { cluster, inService, story } from "../../clusters.ts";
import { lastOf, lost, type Rig, rack, startRig } from "../../rig.ts";

const done: string[] = [];

/** A user's function that sets a mark of its own in a plain step, works for a while, and acts. */
const marking = defineFunction(
  { id: "marking", on: powerCycle, uses: ["inventory", "power"], acts: ["power-on"], aim: "on", timeout: "1h" },
  async ({ event, step, ports }) => {
    const { machine } = event.data;
    const leaves = { kind: "arm", machine, undo: `lightsout disarm ${machine}` } as const;
    await step.run("arm it", () => void done.push(machine), { leaves });
    await step.sleep("work", "10m");
    await step.act("power on", powerOn(machine, ports));
    await step.run("disarm it", () => undefined, { clears: "arm" });
  },
);

test("a step that leaves a mark is guarded like an act: with trust observe it sets nothing", async () => {
  done.length = 0;
  const rig = await startRig({ machines: rack.map((name) => ({ name, trust: "observe" as const })), functions: [marking] });
  const run = await rig.say("power-cycle", { machine: "gpu-02" });
  expect(await rig.ended(run)).toBe("observed");
  expect(done).toEqual([]);
  expect(await lastOf(rig, run)).toContain("trust is observe");
  expect((await rig.runtime.ledger.of("gpu-02")).quarantine).toBeUndefined();
});

test("a hold that is placed after a mark was set makes the run wait, and the mark stays", async () => {
  done.length = 0;
  const rig = await startRig({ machines: rack, functions: [marking] });
  const box = rig.world.machine("gpu-02");
  box.press("off");
  const run = await rig.say("power-cycle", { machine: "gpu-02" });
  await rig.until("it is armed", () => done.length > 0);
  await rig.say("hold-requested", { scope: "machine", name: "gpu-02", reason: "I have it open" }, { actor: "bob" });
  await rig.clock.sleep(3_600_000);
  expect(box.writes).toEqual([]);
  expect(await rig.summary(run)).toMatchObject({ status: "waiting", obligations: [{ kind: "arm" }] });
  await rig.say("hold-released", { scope: "machine", name: "gpu-02" });
  expect(await rig.ended(run)).toBe("ok");
  expect((await rig.summary(run))?.obligations).toEqual([]);
});

/** The machine's marks in the ledger, and what people are told about them. */
const marksOn = async ({ clock, runtime, world }: Rig, machine = "gpu-02") => {
  const { left, quarantine } = await runtime.ledger.of(machine);
  const stop = keepAttention({ runtime, placeOf: world.ports.inventory.machine, sources: {}, own: () => [] });
  await clock.sleep(1000);
  const told = (await runtime.attention.all()).map(({ what }) => what);
  await stop();
  return { left: left?.obligations.map(({ kind }) => kind) ?? [], quarantine: quarantine?.reason, told };
};

const order = async (rig: Rig, action: "on" | "off" | "cycle", data: object = {}) => {
  const run = await rig.say(action === "cycle" ? "power-cycle" : `power-${action}-requested`, { machine: "gpu-02", ...data });
  return { run, status: await rig.ended(run) };
};

/** A machine in the middle of its recovery: off, cordoned and tainted. Its volumes stay attached. */
async function fenced() {
  const rig = await startRig({ machines: rack });
  const box = rig.world.machine("gpu-02");
  box.volumes = ["pvc-1"];
  box.host.detachNeverBegins = true;
  const recovery = await lost(rig);
  await rig.until("it is fenced", () => box.node.taintedAt !== undefined);
  return { box, recovery, rig };
}

test("a power-off during a recovery leaves the machine off without a quarantine, and the next power-on removes every mark", async () => {
  const { box, recovery, rig } = await fenced();
  expect((await order(rig, "off", { hard: true })).status).toBe("ok");
  expect(await rig.ended(recovery)).toBe("superseded");
  expect(await marksOn(rig)).toEqual({ left: ["cordon", "out-of-service-taint"], quarantine: undefined, told: [] });
  box.host.detachNeverBegins = false;
  expect((await order(rig, "on")).status).toBe("ok");
  expect(box.node).toMatchObject({ unschedulable: false, taintedAt: undefined });
  expect(await marksOn(rig)).toEqual({ left: [], quarantine: undefined, told: [] });
});

test("a power-on that is cancelled during a freeze leaves the machine off, and free for the next run", async () => {
  const rig = await startRig({ machines: rack });
  await order(rig, "off");
  await rig.say("freeze-requested", { reason: "wait" });
  const run = await rig.say("power-on-requested", { machine: "gpu-02" });
  await rig.clock.sleep(60_000);
  await rig.say("run-cancel-requested", { run });
  expect(await rig.ended(run)).toBe("cancelled");
  expect(await marksOn(rig)).toEqual({ left: ["cordon"], quarantine: undefined, told: [] });
  await rig.say("freeze-released", {});
  expect((await order(rig, "on")).status).toBe("ok");
  expect(rig.world.machine("gpu-02").node.unschedulable).toBe(false);
});

test("after a rebuild that broke off, the run that brings the machine back removes its arm, its boot override and its cordon", async () => {
  const rig = await cluster({ functions: [rebuild, switchesOn, switchesOff, cycles] });
  rig.world.netboot.serves = false;
  const run = await rig.say("rebuild-requested", { machine: "gpu-02" });
  await rig.answer(run, true);
  await rig.until("it waits for the machine", async () => (await story(rig, run)).includes("power on: power-on"));
  await rig.say("run-cancel-requested", { run, confirm: "gpu-02" });
  await rig.ended(run);
  expect((await marksOn(rig)).told).toEqual([
    "gpu-02 is still cordoned, enabled for a network install, set to boot from another device next time, half installed",
  ]);
  rig.world.netboot.serves = true;
  expect((await order(rig, "cycle", { hard: true })).status).toBe("ok");
  expect(rig.box.did).toMatchObject({ wipe: 0, install: 0 });
  await inService(rig);
  expect(await marksOn(rig)).toEqual({ left: [], quarantine: undefined, told: [] });
  expect((await order(rig, "cycle")).status).toBe("ok");
  expect(await marksOn(rig)).toEqual({ left: [], quarantine: undefined, told: [] });
});

test("a machine that is Ready but still cordoned after a cancellation during a freeze is listed once, with the command that uncordons it", async () => {
  const rig = await cluster({ functions: [upgrade, switchesOn] });
  rig.world.api.drainMs = 500_000;
  rig.box.pods = [{ name: "web-0", owner: "ReplicaSet/web" }];
  const run = await rig.say("upgrade-requested", { machine: "gpu-02", version: "v1.14.0" });
  await rig.until("it drains", () => rig.box.did.drain === 1);
  await rig.say("freeze-requested", { reason: "audit" });
  await rig.say("run-cancel-requested", { run });
  expect(await rig.ended(run)).toBe("cancelled");
  await rig.say("freeze-released", {});
  expect(await marksOn(rig)).toEqual({ left: ["cordon"], quarantine: undefined, told: ["gpu-02 is still cordoned"] });
  const [entry] = await rig.runtime.attention.all();
  expect(entry).toMatchObject({
    machines: ["gpu-02"],
    commands: ["lightsout power on gpu-02", "kubectl uncordon gpu-02", `lightsout show ${run}`],
  });
  expect((await order(rig, "on")).status).toBe("ok");
  await inService(rig);
  expect(await marksOn(rig)).toEqual({ left: [], quarantine: undefined, told: [] });
});

test("the marks of a cancelled recovery are removed by the next run after the machine has come back by itself", async () => {
  const { box, recovery, rig } = await fenced();
  await rig.say("run-cancel-requested", { run: recovery });
  expect(await rig.ended(recovery)).toBe("cancelled");
  expect((await marksOn(rig)).told).toEqual(["gpu-02 is still cordoned, tainted out of service"]);
  box.press("on");
  await rig.until("it is Ready", () => box.isReady());
  const next = await rig.say("node-lost", { machine: "gpu-02" }, { origin: "external" });
  expect(await rig.ended(next)).toBe("ok");
  expect(box.did).toMatchObject({ off: 1 });
  expect(box.node).toMatchObject({ unschedulable: false, taintedAt: undefined });
  expect(await marksOn(rig)).toEqual({ left: [], quarantine: undefined, told: [] });
});

test("a run that is refused because of a quarantine does not change the quarantine or its reason", async () => {
  const rig = await startRig({ machines: rack });
  const box = rig.world.machine("gpu-02");
  box.host.neverBoots = true;
  await rig.ended(await lost(rig));
  const before = await rig.runtime.ledger.of("gpu-02");
  expect(before.quarantine?.reason).toContain("did not rejoin the cluster in time");
  for (let again = 0; again < 10; again += 1) expect((await order(rig, again % 2 ? "on" : "cycle")).status).toBe("refused");
  const after = await rig.runtime.ledger.of("gpu-02");
  expect(after.quarantine).toEqual(before.quarantine);
  expect(JSON.stringify(after).length).toBeLessThan(JSON.stringify(before).length + 200);
  box.host.neverBoots = false;
  await rig.say("hold-released", { scope: "machine", name: "gpu-02" });
  await rig.until("its recovery begins again", async () => (await rig.runtime.claims.holder("gpu-02")) !== undefined);
  expect(await marksOn(rig)).toMatchObject({ told: [] });
  expect((await order(rig, "cycle", { hard: true })).status).toBe("ok");
  expect(await marksOn(rig)).toEqual({ left: [], quarantine: undefined, told: [] });
  expect(box.node).toMatchObject({ unschedulable: false, taintedAt: undefined });
});

test("an order that would leave a control plane half installed is refused, unless a person confirms the machine's name", async () => {
  const rig = await cluster({ functions: [rebuild, switchesOn, switchesOff, cycles] });
  const box = rig.world.machine("cp-01");
  const run = await rig.say("rebuild-requested", { machine: "cp-01" });
  await rig.answer(run, true);
  await rig.until("it is wiped", () => box.did.wipe === 1);
  const off = (more: object = {}) => rig.say("power-off-requested", { machine: "cp-01", hard: true, ...more });
  const refusal = {
    code: "LO_HALF_INSTALLED",
    message: `cp-01 is being reinstalled: rebuild (run ${run}) has not finished, and may have wiped its disk. If you stop this now, the machine may stay half installed until you rebuild it`,
    hint: `Wait for the run to finish: lightsout show ${run}. To continue anyway: --confirm cp-01`,
  };
  await expect(off()).rejects.toMatchObject(refusal);
  await expect(rig.say("run-cancel-requested", { run })).rejects.toMatchObject(refusal);
  await expect(rig.say("run-resume-requested", { run, step: "any", word: "abandon" })).rejects.toMatchObject(refusal);
  await expect(rig.say("power-cycle", { machine: "cp-01", hard: true })).rejects.toMatchObject(refusal);
  expect((await rig.runtime.ledger.of("cp-01")).want).toBe("on");

  const meant = await off({ confirm: "cp-01" });
  expect(await rig.ended(run)).toBe("refused");
  expect(await rig.ended(meant)).toBe("ok");
  expect(box.power()).toBe("off");
  expect((await marksOn(rig, "cp-01")).quarantine).toBeUndefined();
  // A rebuild completes the installation.
  const again = await rig.say("rebuild-requested", { machine: "cp-01" });
  await rig.answer(again, true);
  expect(await rig.ended(again)).toBe("ok");
  await inService(rig, "cp-01");
  expect(await marksOn(rig, "cp-01")).toEqual({ left: [], quarantine: undefined, told: [] });
});

test("a cordon that a person removes by hand disappears from the list", async () => {
  const rig = await cluster({ functions: [upgrade, switchesOn] });
  const { find, saw } = findInCluster({ runtime: rig.runtime, placeOf: (machine) => known.get(machine) });
  const known = new Map<string, { pool: string; domains: string[] }>();
  onTestFinished(await rig.world.ports.cluster.watch(saw));
  rig.world.api.drainMs = 500_000;
  rig.box.pods = [{ name: "web-0", owner: "ReplicaSet/web" }];
  const run = await rig.say("upgrade-requested", { machine: "gpu-02", version: "v1.14.0" });
  await rig.until("it drains", () => rig.box.did.drain === 1);
  // During a freeze, a cancelled run leaves its cordon.
  rig.stopFile = "STOP";
  await rig.say("run-cancel-requested", { run });
  await rig.ended(run);
  rig.stopFile = undefined;
  const look = async () => {
    await rig.clock.sleep(120_000);
    await find();
  };
  await look();
  await look();
  expect(await marksOn(rig)).toMatchObject({ left: ["cordon"], told: ["gpu-02 is still cordoned"] });
  Object.assign(rig.box.node, { unschedulable: false, cordonedBy: undefined });
  await look();
  await look();
  // While its machine is not in the inventory nobody knows whether a Node bears the mark.
  expect(await marksOn(rig)).toMatchObject({ left: ["cordon"] });
  known.set("gpu-02", { pool: "gpu", domains: [] });
  await look();
  await look();
  expect(await marksOn(rig)).toEqual({ left: [], quarantine: undefined, told: [] });
});
