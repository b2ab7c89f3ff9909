// `step.invoke` on a site, with every guard.
import { expect, test } from "vitest";
import * as lo from "#functions/mod.ts";
import { assemble } from "../assemble.ts";
import { lastOf, lost, untouched } from "../rig.ts";
import { machine, own, startOwn, version } from "./own-rig.ts";

const invoking = (event, data, options = {}) =>
  own("own", async ({ step }) => (await step.invoke("work", event, data, options)).result, { timeout: "30s" });
const restarter = own("restarter", async ({ step }) => void (await step.restart("restart", machine)));

test("waits for the runbook and not for a hook, and for longer than the caller's timeout", async () => {
  const hook = own("hook", async () => "hooked", { on: lo.upgradeRequested });
  const { rig, send } = await startOwn([invoking(lo.upgradeRequested, { machine, version }), hook]);
  const run = await send();
  await rig.ended(run);
  expect(await lastOf(rig, run)).toBe("finished ok: Talos v1.13.9 to v1.14.0");
});

test("a wipe asks, although an operator has approved the caller", async () => {
  const spec = own("own", async ({ step }) => {
    await step.approve("go on", { ask: "Rebuild it?", plan: {}, within: "1h", kinds: ["wipes"] });
    await step.invoke("rebuild", lo.rebuildRequested, { machine });
  });
  const { box, open, rig, send } = await startOwn([spec]);
  const run = await send();
  await rig.answer(run, true);
  await rig.answer(await open("rebuild"), false);
  expect([await rig.ended(run), box.did]).toEqual(["denied", untouched]);
});

test("a rollout that has begun outlasts its option within, and its caller is not listed as blocked", async () => {
  const spec = invoking(lo.rolloutRequested, { version }, { within: "2m" });
  const { open, rig, send } = await startOwn([spec], { budget: { fleet: "1/24h" }, watch: true });
  const run = await send();
  await rig.answer(await open("rollout"), true);
  await rig.pass(12);
  expect((await rig.entries()).filter(({ kind }) => kind === "behind")).toEqual([]);
  expect([await rig.ended(run), rig.world.machines().map(({ did }) => did.upgrade)]).toEqual(["ok", [1, 1, 1]]);
});

test("a rollout that nobody approves is cancelled after its option within, or with its caller", async () => {
  const { open, rig, send } = await startOwn([invoking(lo.rolloutRequested, { version }, { within: "2m" })]);
  const first = await send();
  expect([await rig.ended(first), await lastOf(rig, first)]).toEqual(["refused", expect.stringContaining("within 2m: nobody approved")]);
  const run = await send();
  const rollout = await open("rollout");
  await rig.say("run-cancel-requested", { run });
  expect(await lastOf(rig, await rig.ended(rollout).then(() => rollout))).toContain("the parent run was cancelled");
});

test.for([
  ["a power cycle of a machine that is off", lo.powerCycle, { onlyIfOn: false }, { off: true }],
  ["an upgrade at trust observe", lo.upgradeRequested, { version }, { trust: "observe" }],
])("%s is refused", async ([, event, data, keys]) => {
  const { box, rig, send } = await startOwn([invoking(event, { machine, ...data })], { machines: [{ name: machine, ...keys }] });
  expect([await rig.ended(await send()), box.did]).toEqual(["refused", untouched]);
});

const twins = ["one", "two"].map((id) => own(id, async () => id, { on: restarter.on }));

test.for([
  ["only Lightsout sends config-apply-requested", lo.configApplyRequested, { machine, digest: "any", reboot: false }],
  ["Use step.emit", lo.freezeRequested, { reason: "none" }],
  ["pass an imported event", "upgrade-requested", { machine }],
  ["start the version with v", lo.upgradeRequested, { machine, version: "1.14.0" }],
  ["Did you mean workers", lo.rolloutRequested, { pool: "wrokers", version }],
  ["no other function handles own", lo.defineMachineEvent("own"), { machine }],
  ['{ function: "one" }', restarter.on, { machine }],
])("a wrong call sends nothing, and fails with: %s", async ([text, event, data]) => {
  const { rig, send } = await startOwn([invoking(event, data), ...twins]);
  const run = await send();
  expect([await rig.ended(run), await lastOf(rig, run)]).toEqual(["failed", expect.stringContaining(text)]);
  expect(await Array.fromAsync(rig.worker.runs.newest())).toHaveLength(1);
});

test("the option function chooses among the functions of an event", async () => {
  const { rig, send } = await startOwn([invoking(restarter.on, { machine }, { function: "two" }), ...twins]);
  const run = await send();
  expect([await rig.ended(run), await lastOf(rig, run)]).toEqual(["ok", "finished ok: two"]);
});

const planOf = async ({ runtime }) =>
  (await lo.planEvent(runtime, { type: "own", data: { machine }, origin: "external", source: "test" }))[0];

test("functions that invoke each other stop, in a run and in a plan", async () => {
  const back = own("back", async ({ step }) => void (await step.invoke("back", lo.defineMachineEvent("own"), { machine })));
  const { rig, send } = await startOwn([invoking(back.on, { machine }), back]);
  expect([await rig.ended(await send()), (await rig.runsOf(machine)).length]).toEqual(["failed", 9]);
  expect((await planOf(rig)).fails).toContain("nested 8 deep");
});

test("a plan shows the steps of the runbook", async () => {
  const { box, rig } = await startOwn([invoking(lo.upgradeRequested, { machine, version })]);
  expect((await planOf(rig)).steps.map(({ step }) => step)).toContain("work: pull the installer");
  expect(box.did).toEqual(untouched);
});

test.for([
  ["skips the restart for an alert from before a recovery", false, 1],
  ["still restarts after a change by another invoked function", true, 2],
])("an invoked function %s", async ([, hasChange, starts]) => {
  const stage = own("stage", ({ step }) => step.run("stage a setting", () => undefined));
  const caller = own("own", async ({ step }) => {
    if (hasChange) await step.invoke("stage", stage.on, { machine });
    await step.invoke("restart", restarter.on, { machine });
  });
  const { box, rig } = await startOwn([caller, stage, restarter]);
  const since = rig.clock.now();
  await rig.ended(await lost(rig));
  const { runs } = await rig.worker.accept({ type: "own", data: { machine }, origin: "external", source: "test", since });
  expect([await rig.ended(runs[0]), box.did.on]).toEqual(["ok", starts]);
});

test("a caller may invoke two restarts, but its returning event needs approval", async () => {
  const twice = own("own", async ({ step }) => {
    for (const name of ["first", "second"]) await step.invoke(name, restarter.on, { machine });
  });
  const { box, open, rig, send } = await startOwn([twice, restarter], { budget: { perMachine: ["9/6h"] } });
  expect([await rig.ended(await send()), box.did.on]).toEqual(["ok", 2]);
  await send();
  await rig.pass(1);
  expect((await rig.summary(await open("power-cycle"))).reason).toMatch(/by own .* did not help: own was reported again/);
});

test("a machine that an invoked function has powered off is noted when the caller fails", async () => {
  const helper = own("helper", async ({ step }) => void (await step.powerOff("off", "gpu-01")));
  const caller = own("own", ({ step }) => step.invoke("off", helper.on, { machine }).then(() => Promise.reject(new Error("no"))));
  const { rig, send } = await startOwn([caller, helper]);
  await rig.ended(await send());
  expect((await rig.runtime.ledger.of("gpu-01")).leftOff).toMatchObject({ function: "own" });
});

/** Continues the rig's runs on an instance with other functions. */
async function reload(rig, functions, onTestFinished) {
  await rig.worker.stop();
  const { worker } = assemble({ store: rig.runtime.store, clock: rig.clock, world: rig.world, functions });
  await worker.start();
  onTestFinished(() => worker.stop());
}

test("a renamed step adopts its child run, and a step with other data does not", async ({ onTestFinished }) => {
  const on = lo.defineEvent("slow", { schema: lo.z.looseObject({ size: lo.z.int() }), key: () => "slow" });
  const slow = own("slow", ({ event, step }) => step.sleep("work", "2m").then(() => `size ${event.data.size}`), { on });
  const { open, rig, send } = await startOwn([invoking(on, { size: 1 }), slow]);
  const run = await send();
  const child = await open("slow");
  const edited = async ({ step }) => {
    const { result } = await step.invoke("added", on, { size: 2 });
    return `${result} ${(await step.invoke("renamed", on, { size: 1, reason: "new" })).run}`;
  };
  await reload(rig, [own("own", edited, { revision: 1 }), slow], onTestFinished);
  expect([await rig.ended(run), await lastOf(rig, run)]).toEqual(["ok", `finished ok: size 2 ${child}`]);
});

test("the step fails if its function is removed before it starts", async ({ onTestFinished }) => {
  const caller = invoking(restarter.on, { machine });
  const { rig, send } = await startOwn([caller, { ...restarter, startsFor: () => false }]);
  const run = await send();
  await rig.pass(1);
  await reload(rig, [caller], onTestFinished);
  expect([await rig.ended(run), await lastOf(rig, run)]).toEqual(["failed", expect.stringContaining("restarter was removed")]);
});
