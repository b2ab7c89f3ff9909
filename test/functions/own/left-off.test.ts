import { expect, test } from "vitest";
import { builtinFunctions } from "#config/wire/functions.ts";
import { createMemoryStore, standingLeftOff } from "#events";
import { createLedger } from "#events/state/ledger.ts";
import { defineFunction, defineMachineEvent, powerOffRequested } from "#functions/mod.ts";
import { crashEverywhere, createFakeWorld } from "#functions/testing/mod.ts";
import { startRig } from "../rig.ts";

const machine = "w-01";
const minutes = 60_000;
const fail = () => {
  throw new Error("The ticket system answered 503");
};

/** A function that powers its machine off, does `work`, and powers it on. */
const around = (work, off = (step, name) => step.powerOff("off", name)) =>
  defineFunction({ id: "disk-ticket", apiVersion: 2, on: defineMachineEvent("disk-failed"), timeout: "10m" }, async ({ event, step }) => {
    await off(step, event.data.machine);
    await work(step, event.data.machine);
    await step.powerOn("on", event.data.machine);
  });
const failing = (step) => step.run("ticket", fail, { attempts: 1 });
const asking = (step) => step.approve("go on", { ask: "Is the disk replaced?", plan: {}, within: "5m" });

async function start(spec) {
  const rig = await startRig({ machines: [machine, "w-02"], functions: [...builtinFunctions, spec], watch: ["attention"] });
  const send = (name = machine) => rig.say("disk-failed", { machine: name }, { origin: "external" });
  const listed = async () => {
    await rig.clock.sleep(2 * minutes);
    return (await rig.runtime.attention.all()).filter(({ kind }) => kind === "left-off");
  };
  return { rig, send, listed };
}

test.for([
  ["fails", around(failing)],
  ["times out", around((step) => step.until("never", () => false, { every: "1m", within: "1h" }))],
  ["gets no answer", around(asking)],
  ["fails after it has emitted the request", around(failing, (step) => step.emit("off", powerOffRequested, { machine, hard: false }))],
])("a machine is listed with its commands if its function %s", async ([, spec]) => {
  const { listed, rig, send } = await start(spec);
  const run = await send();
  expect(await rig.ended(run)).not.toBe("ok");
  expect(await listed()).toMatchObject([
    {
      machines: [machine],
      what: "w-01 is still off: the function disk-ticket powered it off and did not finish",
      commands: ["lightsout power on w-01", "lightsout power off w-01", `lightsout show ${run}`],
    },
  ]);
});

test.for(["power-on-requested", "power-off-requested"])("it stays listed after a success elsewhere, until %s", async (type) => {
  const { listed, rig, send } = await start(around((step, name) => name === machine && failing(step)));
  expect([await rig.ended(await send()), await rig.ended(await send("w-02"))]).toEqual(["failed", "ok"]);
  expect(await listed()).toMatchObject([{ machines: [machine] }]);
  await rig.ended(await rig.say(type, { machine }));
  expect(await listed()).toEqual([]);
});

test("each machine that a function has left off has its own commands", async () => {
  const { listed, rig, send } = await start(around(failing));
  const run = await send();
  await rig.ended(run);
  await rig.ended(await send("w-02"));
  const choices = ["on w-01", "off w-01", "on w-02", "off w-02"].map((words) => `lightsout power ${words}`);
  expect(await listed()).toMatchObject([{ machines: [machine, "w-02"], commands: [...choices, `lightsout show ${run}`] }]);
});

test("a machine whose function was cancelled is listed", async () => {
  const { listed, rig, send } = await start(around((step) => step.sleep("work", "5m")));
  const run = await send();
  await rig.until("it is off", async () => (await rig.summary(run))?.step === "work");
  await rig.say("run-cancel-requested", { run });
  expect(await listed()).toMatchObject([{ machines: [machine] }]);
});

test("a machine is not listed if an operator has declined, or had powered it off before", async () => {
  const { listed, rig, send } = await start(around((step, name) => (name === machine ? asking(step) : failing(step))));
  await rig.answer(await send(), false);
  await rig.ended(await rig.say("power-off-requested", { machine: "w-02" }));
  expect([await rig.ended(await send("w-02")), await listed()]).toEqual(["failed", []]);
});

test("the machine is recorded wherever the instance crashes", async () => {
  const scenario = {
    store: (clock) => createMemoryStore({ clock }),
    world: (clock, store) => ({ store, world: createFakeWorld(clock, { machines: [machine] }) }),
    ports: ({ world }) => ({ ...world.ports }),
    data: { machine },
  };
  const at = ({ label }) => /ledger\.|journal.append finished/.test(label);
  const histories = await crashEverywhere(around(failing), scenario, () => undefined, { at });
  expect(histories.length).toBeGreaterThan(5);
  for (const { hit, status, world } of histories) {
    const leftOff = standingLeftOff(await createLedger(world.store).of(machine));
    expect([status, leftOff?.function], hit?.label).toEqual(["failed", "disk-ticket"]);
  }
});
