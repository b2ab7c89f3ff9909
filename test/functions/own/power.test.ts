import { describe, expect, test } from "vitest";
import { loadFunctions } from "#config/wire/functions.ts";
import { defineFunction, defineMachineEvent, type FunctionSpec, planEvent, powerOffRequested, powerOnRequested } from "#functions/mod.ts";
import { functionProblems } from "#functions/monitoring/supervision/problems.ts";
import powerOff from "#functions/power/power-off.ts";
import { switchOff } from "#functions/shared/steps/switch-off.ts";
import { crashEverywhere, createFakeTime, createFakeWorld, testRun } from "#functions/testing/mod.ts";
import { lastOf, type Rig, rack, startRig, untouched } from "../rig.ts";
import { scaleOf } from "../scaling/site.ts";

const machine = "gpu-02";
const budget = { perMachine: ["9/24h"] };
const own = (id: string, handler, more: object = {}) =>
  defineFunction({ id, apiVersion: 2, on: defineMachineEvent(id), timeout: "30s", ...more }, async (run) => void (await handler(run)));
const tooHot = own("too-hot", ({ step }) => step.powerOff("off", machine, { within: "1h" }));
const cool = own("cool", ({ step }) => step.powerOn("on", machine));
const needed = own("needed", ({ step }) => step.wake("wake", machine, { for: "2h" }));
const emitting = own("emitting", ({ step }) => step.emit("off", powerOffRequested, { machine, hard: false }));
const acting = own("acting", ({ ports, step }) => switchOff(machine, false, step, ports), {
  uses: powerOff.uses,
  acts: powerOff.acts,
  aim: "off",
  timeout: "1h",
});

async function start(functions: readonly FunctionSpec[] = [tooHot, cool, needed, emitting, acting]) {
  const rig = await startRig({ machines: rack, functions: [...(await loadFunctions(undefined)), ...functions], budget });
  const send = (type: string) => rig.say(type, { machine }, { origin: "external" });
  const settle = async () => {
    await rig.clock.sleep(1000);
    await rig.until("all runs have ended", async () => (await rig.worker.runs.open()).length === 0);
  };
  return { ...rig, send, settle, box: rig.world.machine(machine), problems: functionProblems(rig.runtime) };
}
const powerOf = async ({ ports }: Pick<Rig, "ports">) => (await ports.power.of(machine).state()).state;
async function drill(rig: Rig, more: object = {}): Promise<void> {
  const run = await rig.say("drill-requested", { machine, ...more });
  await rig.answer(run, true);
  expect(await rig.ended(run)).toBe("ok");
}
const overruled = `gpu-02 was not powered on: alice requested power off (power-off-requested), and a function cannot override that. To do it yourself: lightsout power on gpu-02`;

describe("the steps", () => {
  test("power a machine off and on again, for longer than the caller's timeout", async () => {
    const rig = await start();
    rig.box.pods = [{ name: "web-1", owner: "ReplicaSet/web" }];
    expect([await rig.ended(await rig.send("too-hot")), await powerOf(rig), rig.box.pods]).toEqual(["ok", "off", []]);
    expect(await rig.runtime.ledger.of(machine)).toMatchObject({ want: "off", why: "requested by the function too-hot" });
    expect([await rig.ended(await rig.send("cool")), await powerOf(rig), rig.box.node.unschedulable]).toEqual(["ok", "on", false]);
    expect([await rig.ended(await rig.send("too-hot")), await powerOf(rig)]).toEqual(["ok", "off"]);
  });

  test("wake a sleeper, but not a machine that was powered off", async () => {
    const rig = await start();
    Object.assign(rig.world.policy, { scale: scaleOf({}) });
    await rig.ports.scheduling.watch(() => undefined);
    expect(await rig.ended(await rig.say("sleep-requested", { machine }))).toBe("ok");
    expect([await rig.ended(await rig.send("needed")), await powerOf(rig), rig.box.node.unschedulable]).toEqual(["ok", "on", false]);
    await rig.ended(await rig.say("power-off-requested", { machine }));
    expect([await rig.ended(await rig.send("needed")), await powerOf(rig)]).toEqual(["refused", "off"]);
  });

  test("do not power on what an operator has powered off", async () => {
    const rig = await start();
    await rig.ended(await rig.say("power-off-requested", { machine }));
    const run = await rig.send("cool");
    expect([await rig.ended(run), await powerOf(rig)]).toEqual(["refused", "off"]);
    expect(await lastOf(rig, run)).toContain("To do it yourself: lightsout power on gpu-02");
  });

  test("are planned with the runbook's steps, and with an operator's order", async () => {
    const rig = await start();
    const plan = async (type = "too-hot") =>
      (await planEvent(rig.runtime, { type, data: { machine }, origin: "external", source: "test" }))[0];
    const free = await plan();
    expect([free?.stops, free?.steps.map(({ step }) => step)]).toEqual([undefined, expect.arrayContaining(["off: cordon"])]);
    await rig.ended(await rig.say("power-on-requested", { machine }));
    expect([(await plan())?.stops, rig.box.did]).toEqual([undefined, untouched]);
    await rig.ended(await rig.say("power-off-requested", { machine }));
    expect((await plan("cool"))?.stops).toContain(overruled);
  });

  test.for([
    ["powerOff", { hard: "yes" }],
    ["powerOn", { hard: true }],
    ["wake", { for: "8d" }],
  ] as const)("%s refuses the options %j by name", async ([method, options]) => {
    const rig = await start([own("wrong", ({ step }) => step[method]("it", machine, options))]);
    const run = await rig.send("wrong");
    expect([await rig.ended(run), await lastOf(rig, run)]).toEqual(["failed", expect.stringMatching(`${Object.keys(options)}(:|\\.)`)]);
  });

  test("work in testRun", async () => {
    const time = createFakeTime();
    const world = createFakeWorld(time.clock(), { machines: [machine] });
    const all = own("all", async ({ step }) => {
      await step.powerOff("off", machine, { hard: true });
      await step.powerOn("on", machine);
      await step.wake("wake", machine);
    });
    const { lines, status } = await testRun(all, { data: { machine }, ports: { ...world.ports }, time });
    expect([status, world.machine(machine).did], lines.join("\n")).toMatchObject(["ok", { off: 1, on: 1 }]);
  });

  test("switch once wherever the instance crashes, although the caller claims the machine", async () => {
    const handler = async ({ step }) => {
      await step.powerOff("off", machine, { hard: true });
      await step.powerOn("on", machine);
    };
    const scenario = {
      world: (clock) => createFakeWorld(clock, { machines: [machine] }),
      ports: ({ ports }) => ({ ...ports }),
      data: { machine },
    };
    const check = ({ status, world }) => {
      const { did, node } = world.machine(machine);
      expect([status, did.off, did.on, node.unschedulable, world.violations()]).toEqual(["ok", 1, 1, false, []]);
    };
    // The runbooks' own steps have their own tests.
    const at = ({ label }) => /^after (events|ledger|claims)\.|^after journal.append (cleared|inherited|waiting)/.test(label);
    expect((await crashEverywhere(own("both", handler, { acts: ["cordon"] }), scenario, check, { at })).length).toBeGreaterThan(20);
  });

  test.for([0, 1])("are not repeated when revision %i renames them", async (revision) => {
    const time = createFakeTime();
    const world = createFakeWorld(time.clock(), { machines: [machine] });
    const version = (prefix: string, more: object) => {
      const handler = async ({ step }) => {
        await step.powerOff(`${prefix} off`, machine);
        await step.powerOn(`${prefix} on`, machine);
        await step.restart(`${prefix} restart`, machine);
        await step.sleep("rest", "2h", { paused: true });
      };
      return own("cycle", handler, more);
    };
    const options = { data: { machine }, ports: { ...world.ports }, time, eventId: "one" };
    const { status, store } = await testRun(version("old", {}), { ...options, limitMs: 3_600_000 });
    expect([status, world.machine(machine).did.on]).toEqual(["unfinished", 2]);
    const second = await testRun(version("new", { revision }), { ...options, store });
    expect([second.status, world.machine(machine).did.on]).toEqual(["ok", 2]);
  });
});

describe("a finished command to be on leaves no standing order", () => {
  test.for(["too-hot", "emitting", "acting"])("%s powers off a drilled machine", async (type) => {
    const rig = await start();
    await drill(rig, { reason: "new rack" });
    await rig.send(type);
    await rig.settle();
    expect([await powerOf(rig), await rig.problems()]).toEqual(["off", []]);
  });

  test("nor does a power cycle", async () => {
    const rig = await start();
    await rig.ended(await rig.say("power-cycle", { machine }));
    expect([await rig.ended(await rig.send("too-hot")), await powerOf(rig)]).toEqual(["ok", "off"]);
  });

  test.for([
    ["0.5.0 stored a drill", { why: "drill-requested" }],
    ["0.5.0 stored a command with a reason", { why: "new rack" }],
    ["0.6.0 stored a power-on", { why: "demo", type: "power-on-requested" }],
    ["0.6.0 stored a command whose run is gone", { why: "demo", type: "unknown" }],
  ] as const)("as %s", async ([, stored]) => {
    const rig = await start();
    await rig.runtime.ledger.change(machine, () => ({ machine, want: "on", by: "alice", event: "gone", ...stored }));
    expect([await rig.ended(await rig.send("too-hot")), await powerOf(rig)]).toEqual(["ok", "off"]);
  });

  test("but a function does not end a drill in progress", async () => {
    const rig = await start();
    const run = await rig.say("drill-requested", { machine });
    await rig.answer(run, true);
    await rig.until("it is off", async () => (await powerOf(rig)) === "off");
    const hot = await rig.send("too-hot");
    expect([await rig.ended(run), await rig.ended(hot), await powerOf(rig)]).toEqual(["ok", "refused", "on"]);
  });

  test("nor a power-on in progress", async () => {
    const rig = await start();
    await rig.ended(await rig.say("power-off-requested", { machine }));
    const run = await rig.say("power-on-requested", { machine });
    const hot = await rig.send("too-hot");
    expect([await rig.ended(run), await rig.ended(hot), await powerOf(rig)]).toEqual(["ok", "refused", "on"]);
    expect(await lastOf(rig, hot)).toContain("gpu-02 was not powered off: alice was powering it on at the same time");
  });

  test.for(["too-hot", "emitting", "acting"])("%s powers a machine off after power on, unless it is held", async (type) => {
    const rig = await start();
    await rig.ended(await rig.say("power-on-requested", { machine }));
    await rig.say("hold-requested", { scope: "machine", name: machine, reason: "demo" });
    await rig.send(type);
    await rig.settle();
    expect(await powerOf(rig)).toBe("on");
    await rig.say("hold-released", { scope: "machine", name: machine });
    await rig.send(type);
    await rig.settle();
    expect(await powerOf(rig)).toBe("off");
  });
});

describe("a function's limit", () => {
  const both = { perMachine: ["3/6h"], fleet: "6/24h" };

  /** Runs a function that powers off each of the machines and on again, and returns how its runs ended. */
  async function offAndOn(machines: readonly string[], limit, options = {}) {
    const handler = async ({ event, step }) => {
      await step.powerOff("off", event.data.machine, options);
      await step.sleep("night", "2m");
      await step.powerOn("on", event.data.machine);
    };
    const functions = [...(await loadFunctions(undefined)), own("night", handler, { limit })];
    const rig = await startRig({ machines: rack, functions });
    const reasons = [];
    for (const name of machines) {
      const run = await rig.say("night", { machine: name }, { origin: "external" });
      await rig.ended(run);
      reasons.push((await rig.summary(run)).reason);
    }
    return { done: reasons.filter((reason) => reason === "ok").length, last: reasons.at(-1) };
  }
  const [often, many] = [Array(4).fill(machine), rack.slice(0, 7)];
  const hint = "give the function night its own limit, such as limit: { perMachine";

  test.for([
    ["replaces a machine's budget", often, both, {}, 3, "the limit of night for gpu-02 is used up"],
    ["replaces the fleet's budget", many, both, {}, 6, "the limit of night for the fleet is used up"],
    ["is named in the refusal if there is none", often, undefined, {}, 2, hint],
    ["leaves the budget for which it has no rate", many, { perMachine: both.perMachine }, {}, 4, hint],
    ["does not replace the budget of a forced power-off", often, both, { hard: true }, 2, "gpu-02's budget is used up"],
  ] as const)("%s", async ([, machines, limit, options, done, refusal]) => {
    expect(await offAndOn(machines, limit, options)).toEqual({ done, last: expect.stringContaining(refusal) });
  });
});

describe("a refused request is reported", () => {
  test.for(["cool", "emitting-on"])("the first time, naming %s, until somebody carries it out", async (type) => {
    const rig = await start([cool, own("emitting-on", ({ step }) => step.emit("on", powerOnRequested, { machine }))]);
    await rig.ended(await rig.say("power-off-requested", { machine }));
    await rig.send(type);
    await rig.settle();
    const what = `The function ${type} requested power-on for gpu-02, which was refused`;
    expect(await rig.problems()).toMatchObject([{ kind: "function-refused", subject: type, machines: [machine], what, why: overruled }]);
    await rig.ended(await rig.say("power-on-requested", { machine }));
    expect(await rig.problems()).toEqual([]);
  });

  test("if it cannot start in time, for 12 hours", async () => {
    const rig = await start();
    await rig.say("freeze-requested", { reason: "audit" });
    expect(await rig.ended(await rig.send("too-hot"))).toBe("refused");
    expect(await rig.problems()).toMatchObject([{ kind: "function-refused", why: expect.stringContaining("frozen") }]);
    expect((await rig.runtime.ledger.of(machine)).want).toBeUndefined();
    await rig.clock.sleep(12 * 3_600_000);
    expect(await rig.problems()).toEqual([]);
  });

  test("but not an operator's own", async () => {
    const rig = await start();
    await rig.say("hold-requested", { scope: "machine", name: machine, reason: "repair" });
    expect([await rig.ended(await rig.say("power-off-requested", { machine })), await rig.problems()]).toEqual(["refused", []]);
  });
});
