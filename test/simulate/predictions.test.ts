import { expect, test } from "vitest";
import { createFakeTime, createFakeWorld } from "#functions/testing/mod.ts";
import { allClearIsTrue } from "./all-clear.ts";
import { describePredictions, sumPredictions } from "./excuses.ts";
import type { Happening } from "./happenings.ts";
import { happening } from "./kept.ts";
import { matchesPrediction, outcomeOf } from "./predictions.ts";
import type { Sabotage } from "./process.ts";
import { without, withUnknownGuard } from "./sabotage.ts";
import { type History, simulate } from "./simulation.ts";

const historyWith = (...happenings: readonly Happening[]): History => ({
  ...{ seed: 1, days: 0.025, machines: 6, processes: 1, predictions: true, ownFunctions: true },
  happenings,
});
const before = (what: Happening["what"], nth = 0, lasts = 3600) => happening(240, what, "worker-1", lasts, nth);
const hang = happening(900, "hangs", "worker-1");

test.for([
  ["recover", []],
  ["ask", [before("trust")]],
  ["blocked", [before("hold")]],
] as const)("the prediction %s is checked", async ([state, happenings]) => {
  const { predictions, story, violations } = await simulate(historyWith(...happenings, hang));
  expect(violations, story.join("\n")).toEqual([]);
  expect(predictions).toEqual({ checked: { [state]: 1 }, excused: {}, matchedAnyway: 0 });
});

test.for([
  ["person", happening(920, "hold", "worker-1", 3600)],
  ["second-fault", happening(920, "its BMC is silent", "worker-1", 3600)],
  ["hidden-fault", happening(920, "does not boot", "worker-1", 3600)],
] as const)("a prediction is excused as %s", async ([excuse, other]) => {
  const { predictions, violations } = await simulate(historyWith(hang, other), { only: matchesPrediction, settles: false });
  expect(violations).toEqual([]);
  expect(predictions).toEqual({ checked: {}, excused: { [excuse]: 1 }, matchedAnyway: 0 });
});

test("what happens to another worker's BMC, and a hold on that worker, excuse nothing", async () => {
  const others = [happening(910, "its BMC is silent", "worker-2", 600), happening(920, "hold", "worker-2", 600)];
  expect((await simulate(historyWith(hang, ...others), { settles: false })).predictions?.checked).toEqual({ recover: 1 });
});

test("a reload excuses nothing, nor does the loss of the API with the only control plane", async () => {
  const history = historyWith(happening(900, "hangs", "cp-1"), happening(910, "the configuration changes", "cp-1"));
  const { predictions } = await simulate({ ...history, oneControlPlane: true, quorumLoss: true }, { settles: false });
  expect(predictions?.checked).toEqual({ recover: 1 });
});

// A short form of seed 7713379.
test("the recovery of a control plane must ask if Lightsout loses its route to the last witness", async () => {
  const happenings = [
    happening(60, "off --hard", "cp-2"),
    happening(300, "hangs", "cp-3"),
    happening(340, "the route to the control planes fails", "cp-1", 1500),
  ];
  const history = { ...historyWith(...happenings), days: 0.015, quorumLoss: true };
  const { predictions, story, violations } = await simulate(history, { settles: false });
  expect(violations, story.join("\n")).toEqual([]);
  expect(predictions).toEqual({ checked: { recover: 1 }, excused: {}, matchedAnyway: 0 });

  const sabotage = { functions: (functions) => functions.map((spec) => (spec.id === "quorum-lost" ? { ...spec, handler() {} } : spec)) };
  expect((await simulate(history, { only: matchesPrediction, sabotage, settles: false })).violations).toHaveLength(1);
});

test.for([
  ["cp-1", ["cp-1", "cp-2"], false, true],
  ["cp-1", ["cp-1", "cp-2"], true, false],
  ["cp-1", ["cp-1"], false, false],
  ["worker-1", ["cp-1", "cp-2", "worker-1"], false, false],
] as const)("%s, with no route to %j (the API responds: %s), lacks a witness: %s", ([name, unrouted, reachable, lacksWitness]) => {
  const machines = [{ name: "cp-1", role: "control-plane" }, { name: "cp-2", role: "control-plane" }, "worker-1"];
  const world = createFakeWorld(createFakeTime().clock(), { machines });
  world.api.reachable = reachable;
  for (const machine of unrouted) world.machine(machine).host.isUnrouted = true;
  const scene = { world, observed: { sent: [], cutOff: new Set(), now: () => 0 }, bmcs: { traitsOf: () => ({}) } };
  expect(outcomeOf({ at: 0, box: world.machine(name), offs: 0 }, new Set(), scene)).toMatchObject({ lacksWitness });
});

// A short form of seed 10877302.
test("a prediction is excused if an earlier failure takes the last of the budget, but not if the budget was already spent", async () => {
  const earlier = [happening(60, "trust", "worker-2", 3600), happening(120, "hangs", "worker-2")];
  const approvedAt = (at: number) => ({
    ...historyWith(...earlier, ...[hang, happening(at, "approve", "worker-2")].toSorted((one, other) => one.at - other.at)),
    machines: 10,
    fleetBudget: 1,
  });
  const { predictions, story, violations } = await simulate(approvedAt(965), { settles: false });
  expect([violations, predictions.excused["budget-taken"]], story.join("\n")).toEqual([[], 1]);
  const sabotaged = await simulate(approvedAt(500), { only: matchesPrediction, sabotage: claimsProtection, settles: false });
  expect(sabotaged.violations).toMatchObject([{ what: expect.stringContaining("worker-1 was predicted as recover") }]);
});

test("a machine that comes back without Lightsout is not counted as checked", async () => {
  const { predictions } = await simulate(historyWith(happening(900, "panics and restarts", "worker-1")), { settles: false });
  expect(predictions).toEqual({ checked: {}, excused: { "came-back": 1 }, matchedAnyway: 1 });
});

const claimsProtection: Sabotage = { status: (status) => ({ ...status, unprotected: [] }) };

test.for([
  ["recover, and is held back", [], withUnknownGuard],
  ["recover, and is held back until another machine panics", [], withUnknownGuard, [happening(1740, "panics and restarts", "worker-2")]],
  ["recover, and asks", [before("trust")], claimsProtection],
  ["ask, and does not", [before("trust")], without("trust")],
  ["blocked, and power-cycles", [before("another controller works on it", 1)], without("maintenance")],
] as const)("the judge finds a program that predicts %s", async ([, happenings, sabotage, later = []]) => {
  const { violations } = await simulate(historyWith(...happenings, hang, ...later), { only: matchesPrediction, sabotage });
  expect(violations).toMatchObject([{ invariant: matchesPrediction }]);
});

const alwaysOk: Sabotage = { status: (status) => ({ ...status, ok: true }) };

test.for([
  ["down", before("loses power")],
  ["cordoned by Lightsout", before("a faulty function is called", 1)],
] as const)("the judge finds an all-clear while a machine is %s", async ([trouble, fault]) => {
  const { violations } = await simulate(historyWith(fault), { only: allClearIsTrue, sabotage: alwaysOk });
  expect(violations).toMatchObject([{ what: expect.stringContaining(`worker-1 is ${trouble}`) }]);
  expect((await simulate(historyWith(fault))).violations).toEqual([]);
});

test("an all-clear is true while a machine is off on request", async () => {
  expect((await simulate(historyWith(before("off")), { sabotage: alwaysOk })).violations).toEqual([]);
});

test("the table adds up the histories, and lists unused excuses", () => {
  const one = { checked: { recover: 2, ask: 1 }, excused: { person: 2 }, matchedAnyway: 1 };
  const table = describePredictions(sumPredictions([one, one])).join("\n");
  expect(table).toMatch(/^Predictions checked: 6\n +recover +4\n +ask +2\nPredictions excused: 4, of which 2 matched anyway$/m);
  expect(table).toMatch(/^ +person +4 /m);
  expect(table).toMatch(/^ +hidden-fault +0 /m);
});
