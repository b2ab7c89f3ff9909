import { expect, test } from "vitest";
import { type ActIntent, createMemoryStore, type Entry, systemClock } from "#events";
import { createReservations } from "#events/runs/reservations.ts";
import { budgetGuard } from "#functions/guards/budget.ts";
import nodeLost from "#functions/recovery/node-lost.ts";
import { lost, rack, shows, startRig, untouched } from "../rig.ts";

test("budgets: after two recoveries in six hours the third waits for a person or until the budget is free again", async () => {
  const rig = await startRig({ machines: rack });
  const box = rig.world.machine("gpu-02");
  for (let round = 0; round < 2; round += 1) {
    expect(await rig.ended(await lost(rig))).toBe("ok");
    await rig.clock.sleep(3_600_000);
  }
  const third = await lost(rig);
  await shows(rig, third, "gpu-02's budget is used up (2/6h, by runs ");
  const { reason = "" } = (await rig.summary(third)) ?? {};
  expect(reason).toContain("To do it now: lightsout recover gpu-02");
  const free = Date.parse(/available again at (\S+Z)/.exec(reason)?.[1] ?? "");
  await rig.clock.sleep(free - rig.clock.now() - 1000);
  expect(box.writes).toHaveLength(4);
  expect(await rig.ended(third)).toBe("ok");
  expect(rig.clock.now() - free).toBeLessThan(10 * 60_000);
});

test("budgets: power cycles that people request use no budget", async () => {
  const rig = await startRig({ machines: rack });
  for (let round = 0; round < 5; round += 1) {
    expect(await rig.ended(await rig.say("power-cycle", { machine: "gpu-02" }))).toBe("ok");
  }
  expect(await rig.ended(await lost(rig))).toBe("ok");
});

test("budgets: a recovery that finds its machine off uses no budget", async () => {
  const rig = await startRig({ machines: rack });
  rig.world.machine("gpu-02").press("off");
  const run = await lost(rig);
  await rig.answer(run, true);
  expect(await rig.ended(run)).toBe("ok");
  expect(await rig.runtime.reservations.uses("fleet")).toEqual([]);
});

test("budgets: a machine whose recovery a person has approved is switched on, even if others have used up the budget since", async () => {
  const rig = await startRig({ machines: rack });
  const box = rig.world.machine("gpu-02");
  box.press("off");
  const run = await lost(rig);
  await rig.until("it asks", async () => (await rig.summary(run))?.status === "asking");
  const { reservations } = rig.runtime;
  for (const other of ["a", "b", "c", "d"]) await reservations.reserve("fleet", other, rig.clock.now(), () => true);
  await rig.answer(run, true);
  await rig.until("it is back", () => box.isReady());
});

test("budgets: a limit per month counts a whole month", async () => {
  const rig = await startRig({ machines: rack, budget: { perMachine: ["1/30d"] } });
  const { reservations } = rig.runtime;
  const at = rig.clock.now();
  await reservations.reserve("machine/gpu-02", "first", at, () => true);
  const remembered = (used: readonly unknown[]) => used.length === 1;
  expect(await reservations.reserve("machine/gpu-02", "later", at + 29 * 86_400_000, remembered)).toBe(true);
});

test("budgets: the limit of the fleet makes a run wait until the time window has passed", async () => {
  const rig = await startRig({ machines: rack });
  for (const name of ["gpu-01", "gpu-02", "gpu-03", "gpu-04"]) expect(await rig.ended(await lost(rig, name))).toBe("ok");
  const fifth = await lost(rig, "gpu-05");
  await shows(rig, fifth, "the fleet's budget is used up (4/24h, by runs ");
  expect(rig.world.machine("gpu-05").did).toEqual(untouched);
  expect(await rig.runtime.reservations.uses("machine/gpu-05")).toEqual([]);
  await rig.clock.sleep(23 * 3_600_000);
  expect(rig.world.machine("gpu-05").did).toEqual(untouched);
  await rig.clock.sleep(3_600_000);
  expect(await rig.ended(fifth)).toBe("ok");
});

test("budgets: a recovery that waits for etcd until its machine is back by itself uses no budget", async () => {
  const rig = await startRig({ machines: ["cp-1", "cp-2", "cp-3"].map((name) => ({ name, role: "control-plane" as const })) });
  const { etcd, machine } = rig.world;
  const box = machine("cp-1");
  // Another member fails after the cordon, before the power is cut.
  Object.defineProperty(etcd.of("cp-2"), "errors", { get: () => (box.did.cordon > 0 ? ["NOSPACE"] : []) });
  const run = await lost(rig, "cp-1");
  await shows(rig, run, "etcd member cp-2 has errors");
  expect(box.did).toMatchObject({ cordon: 1, off: 0 });
  expect(await rig.runtime.reservations.uses("machine/cp-1")).toEqual([]);
  expect(await rig.runtime.reservations.uses("fleet")).toEqual([]);
});

const hour = 3_600_000;
const recovers = (run: string, verb: "cordon" | "force-off") =>
  ({ run, verb, machine: "gpu-02", function: nodeLost, observed: { is: "not-done" }, event: { data: {} } }) as unknown as ActIntent;

test("budgets: a recovery that never cut the power gives its place back when it ends", async () => {
  const reservations = createReservations(createMemoryStore({ clock: systemClock }), 90 * 24 * hour);
  const guard = budgetGuard({ reservations, now: () => hour });
  const act = { step: "power off", attempt: 1, verb: "force-off", machine: "gpu-02" };
  const journal = (result: "done" | "not-done") =>
    [
      { is: "intent", ...act },
      { is: "outcome", ...act, result },
    ] as unknown as readonly Entry[];
  for (const [run, result, uses] of [
    ["a", "not-done", 0],
    ["b", "done", 1],
  ] as const) {
    expect(await guard.check(recovers(run, "force-off"))).toMatchObject({ says: "allow" });
    await guard.ended?.({ machine: "gpu-02", run }, journal(result));
    expect(await reservations.uses("fleet")).toHaveLength(uses);
  }
});

test("budgets: a request with an unknown outcome keeps its place, even if a person says that it did not happen", async () => {
  const reservations = createReservations(createMemoryStore({ clock: systemClock }), 90 * 24 * hour);
  const guard = budgetGuard({ reservations, now: () => hour });
  const act = { step: "power off", attempt: 1, verb: "force-off", machine: "gpu-02" };
  await guard.check(recovers("a", "force-off"));
  await guard.ended?.({ machine: "gpu-02", run: "a" }, [
    { is: "intent", ...act },
    { is: "outcome", ...act, result: "cannot-tell" },
    { is: "outcome", ...act, result: "not-done" },
  ]);
  expect(await reservations.uses("fleet")).toHaveLength(1);
});

test("budgets: a delayed restart counts from its last request, and waits if others have used the budget meanwhile", async () => {
  const reservations = createReservations(createMemoryStore({ clock: systemClock }), 90 * 24 * hour);
  let now = hour;
  const guard = budgetGuard({ reservations, now: () => now });
  expect(await guard.check(recovers("slow", "force-off"))).toMatchObject({ says: "allow" });
  now += hour;
  expect(await guard.check(recovers("slow", "force-off"))).toMatchObject({ says: "allow" });
  for (const key of ["fleet", "machine/gpu-02"]) expect(await reservations.uses(key)).toEqual([{ run: "slow", at: 2 * hour }]);
  now += 25 * hour;
  for (const other of ["a", "b", "c", "d"]) await reservations.reserve("fleet", other, now, () => true);
  expect(await guard.check(recovers("slow", "force-off"))).toMatchObject({ says: "wait" });
  now += 25 * hour;
  expect(await guard.check(recovers("slow", "force-off"))).toMatchObject({ says: "allow" });
});

test("budgets: of two that are used up, the one that is free again last is named", async () => {
  const reservations = createReservations(createMemoryStore({ clock: systemClock }), 90 * 24 * hour);
  const now = 100 * hour;
  for (const [index, run] of ["a", "b", "c", "d"].entries()) {
    if (index < 2) await reservations.reserve("machine/gpu-02", run, now - (5 - index) * hour, () => true);
    await reservations.reserve("fleet", run, now - (5 - index) * hour, () => true);
  }
  const guard = budgetGuard({ reservations, now: () => now });
  const { reason } = await guard.check({
    ...recovers("e", "cordon"),
    function: { ...nodeLost, limit: { perMachine: ["2/6h"], fleet: "4/24h" } },
  });
  expect(reason).toContain(
    `the fleet's budget is used up (4/24h, by runs a, b, c, d); available again at ${new Date(now + 19 * hour).toISOString()}`,
  );
});
