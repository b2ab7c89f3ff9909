import { expect, test } from "vitest";
import { addressed } from "#adapters/operator/submit.ts";
import { shadowedBy, withBudgets } from "#config/wire/functions.ts";
import {
  builtinEvents,
  builtinTypeOf,
  createBus,
  createMemoryStore,
  defineEvent,
  drillRequested,
  type EventDefinition,
  gpuRepairDue,
  isGpuRepair,
  isRecovery,
  powerCycle,
  sleepRequested,
  summaryFromJournal,
} from "#events";
import csrApprover from "#functions/control-plane/csr-approver.ts";
import driftRepair from "#functions/drift/drift-repair.ts";
import { defineFunction, z } from "#functions/mod.ts";
import builtinCycle from "#functions/power/power-cycle.ts";
import { isSleep } from "#functions/shared/fleet/fleet.ts";
import { obeysQuietHours, sleeps } from "#functions/shared/rules/acts.ts";
import { budgetsOf } from "#functions/shared/rules/budget.ts";
import { createPrecedence, isClusterOnly } from "#functions/shared/rules/precedence.ts";
import { traitsOf } from "#functions/shared/rules/traits.ts";
import { createFakeTime } from "#functions/testing/mod.ts";
import { startRig } from "../rig.ts";

/** Its data also fits most built-in events, so only the owner tells them apart. */
const namesakeOf = (type: string) =>
  defineEvent(type, { origin: "external", schema: z.looseObject({ machine: z.string() }), key: (data) => data.run ?? data.machine });
const listening = (id: string, on: EventDefinition<string, { machine: string }>) =>
  defineFunction({ id, on, uses: [], timeout: "1m" }, async () => id);

const wired = (...functions) => withBudgets(functions, { guards: { budget: { perMachine: [] } }, machines: [] });

test("a site's event and the built-in one of its name each start only their own function", async () => {
  const own = namesakeOf("power-cycle");
  const rig = await startRig({ machines: ["a", "b"], functions: [builtinCycle, listening("mine", own)] });
  expect(await rig.ended(await rig.say("power-cycle", { machine: "a" }, { origin: "external" }))).toBe("ok");
  await rig.runtime.bus.publish(powerCycle, { machine: "b" }, { id: "watcher", source: "lightsout/test" });
  await rig.until("b is back", async () => (await rig.runsOf("b"))[0]?.status === "finished");

  const ran = async (machine: string) => (await rig.runsOf(machine)).map((run) => run.function);
  expect([await ran("a"), await ran("b")]).toEqual([["mine"], ["power-cycle"]]);
  expect(await rig.runtime.ledger.of("a")).not.toHaveProperty("want");
  expect([await rig.runtime.bus.since(powerCycle, "a", 0), await rig.runtime.bus.since(own, "b", 0)]).toEqual([[], []]);

  const operator = { events: [...rig.runtime.bus.known.values()] } as never;
  const button = addressed(operator, { type: "power-cycle", data: { machine: "a" }, origin: "operator", source: "test", actor: "alice" });
  const [run = ""] = (await rig.worker.accept(button)).runs;
  expect([await rig.ended(run), (await rig.summary(run))?.function]).toEqual(["ok", "power-cycle"]);
});

test("a site may take every built-in name, and the built-in runbooks go on", async () => {
  const own = builtinEvents.map(({ type }) => listening(`own-${type}`, namesakeOf(type)));
  const rig = await startRig({ machines: ["a", "b"], functions: [builtinCycle, ...own] });
  const order = {
    type: "power-cycle",
    lsowner: "lightsout",
    data: { machine: "a" },
    origin: "operator",
    source: "test",
    actor: "alice",
  } as const;
  const [run = ""] = (await rig.worker.accept(order)).runs;
  // With the run's id as its key, the built-in event would cancel the run.
  await rig.say("run-cancel-requested", { machine: "b", run }, { origin: "external" });
  await rig.say("freeze-requested", { machine: "b", reason: "the site's" }, { origin: "external" });
  expect(await rig.ended(run)).toBe("ok");
  const ran = (await rig.worker.runs.all()).map((one) => one.function);
  expect(ran.sort()).toEqual(["own-freeze-requested", "own-run-cancel-requested", "power-cycle"]);
});

test("an event from before the name was built in is the site's, and the site's never becomes the built-in one", async () => {
  const store = createMemoryStore({ clock: createFakeTime().clock() });
  const own = { ...namesakeOf("sleep-requested"), lane: sleepRequested.lane };
  const [plain, shadowing] = [createBus(store, builtinEvents), createBus(store, [...builtinEvents, own])];
  await plain.publish(sleepRequested, { machine: "unmarked" }, { id: "1", source: "test" });
  await shadowing.publish(own, { machine: "marked" }, { id: "2", source: "test" });
  expect(await shadowing.since(own, "unmarked", 0)).toHaveLength(1);
  const [, marked] = await store.log.read("events", ">", {});
  expect(marked && plain.read(marked)).toEqual({ unusable: 'unknown event type "sleep-requested"' });
  expect(() => createBus(store, [own, ...builtinEvents, namesakeOf("sleep-requested")])).toThrow("defined twice");
});

test("a namesake gets none of the rights of the built-in function", () => {
  const spec = listening("battery-off", namesakeOf("sleep-requested"));
  expect(sleeps({ function: spec })).toBe(false);
  expect(shadowedBy([spec, builtinCycle])).toEqual(["the function battery-off", "the event sleep-requested"]);
  const precedence = createPrecedence(wired(spec, builtinCycle, csrApprover));
  const run = (id: string) => ({ function: id, event: { data: {} }, entries: [] }) as never;
  expect(["battery-off", "power-cycle"].map((id) => precedence(run(id), run("csr-approver")))).toEqual([false, true]);
});

test("the run of a site's event is not taken for a sleep, a repair or a recovery", async () => {
  const own = ["sleep-requested", "gpu-repair-due", "node-lost"].map((type) => listening(`own-${type}`, namesakeOf(type)));
  const rig = await startRig({ machines: ["a", "b"], functions: [builtinCycle, ...own] });
  for (const { on } of own) await rig.ended(await rig.say(on.type, { machine: "a" }, { origin: "external" }));
  await rig.until("all are listed", async () => (await rig.runsOf("a")).length === 3);
  const listed = await rig.runsOf("a");
  const rebuilt = await Promise.all(listed.map(({ subject }) => summaryFromJournal(rig.runtime, subject)));
  expect(rebuilt.map(({ event }) => event)).toEqual(listed.map(({ event }) => event));
  const types = listed.map(({ event }) => builtinTypeOf(event));
  expect([listed.some(isSleep), types.some(isGpuRepair), types.some(isRecovery)]).toEqual([false, false, false]);
  expect(isSleep({ event: { type: "sleep-requested" } })).toBe(true);
});

test("a site's function is not given a built-in one's budget, quiet hours or way of yielding", () => {
  const own = { ...listening("drift-repair", namesakeOf("gpu-repair-due")), limit: { fleet: "1/1h" } };
  const budgets = (on) => budgetsOf({ machine: "a", function: { ...own, on }, event: {} }, "lightsout");
  expect(budgets(own.on)).toEqual(budgets(powerCycle));
  expect(budgets(gpuRepairDue)).not.toEqual(budgets(powerCycle));
  expect(wired(own, driftRepair, csrApprover).map(isClusterOnly)).toEqual([false, true, true]);
  const listeners = wired(listening("a", namesakeOf("drill-requested")), listening("b", drillRequested));
  expect(listeners.map((spec) => obeysQuietHours(traitsOf(spec), {}))).toEqual([false, true]);
});
