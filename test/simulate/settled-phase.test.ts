import { expect, test } from "vitest";
import { defineFunction, nodeLost } from "#functions/mod.ts";
import { createFakeTime, createFakeWorld } from "#functions/testing/mod.ts";
import { lasting } from "./exception-histories.ts";
import { evictionIsOnTime, failoverIsOnTime } from "./failover-times.ts";
import { forecastIsTrue } from "./forecasts.ts";
import { happening } from "./kept.ts";
import { failedTogether } from "./mass-failures.ts";
import { hasty, instead, without, withUnknownGuard } from "./sabotage.ts";
import { wholeHistoryOf } from "./seeds.ts";
import { healthyMachinesServe, nothingOutlastsItsReason } from "./settled-leftovers.ts";
import { matchesWhenSettled, reloadDelaysNothing, sumSettled, unprotectedIsListed } from "./settled-phase.ts";
import { firstWithSettledPhase } from "./settled-seeds.ts";
import { withSilentPeers } from "./silent-peers.ts";
import { simulate } from "./simulation.ts";
import { noBootIsCut } from "./starts.ts";
import { readinessIsTrue } from "./true-obstacles.ts";

const day = 86_400;
const settling = (phase, site = {}) =>
  lasting(2, [], { machines: 6, timing: true, settled: { happenings: [], machine: "worker-1", ...phase }, ...site });

/** A machine whose cable is out during a power cycle, for longer than a boot may take. */
const comingLate = settling({ happenings: [happening(0, "cycle --hard", "worker-2"), happening(15, "is cut off", "worker-2", 1500)] });

const fast = { evicts: true, fastPaths: true, pace: "leases" };
const fastWithSlowBoots = settling({}, { ...fast, slowBoots: true });

test.for([
  ["a worker with a fast failover and an early eviction", fastWithSlowBoots],
  ["a worker beside one that came late from a power cycle", comingLate],
  ["a worker beside an unanswered question", settling({ happenings: [happening(0, "loses power", "worker-2", day)] })],
  ["the only control plane", settling({ machine: "cp-1" }, { oneControlPlane: true, quorumLoss: true })],
])("the settled phase predicts the recovery of %s", async ([, history]) => {
  const { settled, story, violations } = await simulate(history, { settles: false });
  expect(violations, story.join("\n")).toEqual([]);
  expect(settled).toMatchObject({ predicted: "recover", matches: true });
});

const unlisted = { state: "blocked", code: "budget", class: "fault", machines: ["worker-2"] };
const outdated = { id: "lost/worker-2", kind: "lost", severity: "urgent", machines: ["worker-2"], what: "worker-2 is not responding" };
const withoutLateReturns = { functions: (functions) => functions.filter(({ id }) => id !== "late-return") };
const everAsking = defineFunction({ id: "asks", apiVersion: 2, on: nodeLost, timeout: "2d" }, async ({ step }) => {
  await step.approve("ask", { ask: "Power-cycle it?", plan: {}, within: "24h" });
});
const longWindow = (config) => ({ ...config, guards: { ...config.guards, storm: { ...config.guards.storm, window: "24h" } } });

const blaming = (code) => ({
  ...withUnknownGuard,
  status: (status) => ({ ...status, unprotected: [{ state: "blocked", code, class: "chosen", reason: code, machines: ["worker-1"] }] }),
});
const idling = (...names) => ({ controller: (one) => (names.includes(one.name) ? { ...one, reconcile: async () => 60_000 } : one) });
const inventingObstacle = { ...idling("silences"), why: (why) => ({ ...why, eviction: { ...why.eviction, obstacle: "it is on hold" } }) };
const promisingMoves = {
  why: (why) => ({ ...why, forecast: { workloads: why.forecast?.workloads.map((one) => ({ ...one, fate: "moves-early" })) } }),
};
const promisingLittle = { why: (why) => ({ ...why, failover: { ...why.failover, hungMs: 600_000 } }) };

test.for([
  ["recovers nothing, and blames a hold that nobody has set", readinessIsTrue, blaming("hold"), settling({})],
  ["recovers nothing, and blames a freeze that nobody has set", readinessIsTrue, blaming("freeze"), settling({})],
  ["recovers nothing, and blames a budget that is unused", readinessIsTrue, blaming("budget"), settling({})],
  [
    "overlooks a machine's trust",
    readinessIsTrue,
    { status: (status) => ({ ...status, unprotected: [] }) },
    settling({ happenings: [happening(0, "trust", "worker-2")] }),
  ],
  ["has neither a fast failover nor an early eviction", evictionIsOnTime, idling("late-leases", "silences"), settling({}, fast)],
  ["has no fast failover", failoverIsOnTime, idling("late-leases"), fastWithSlowBoots],
  ["evicts nothing, and blames a hold that nobody has set", evictionIsOnTime, inventingObstacle, settling({}, fast)],
  ["forecasts that every pod moves early", forecastIsTrue, promisingMoves, settling({})],
  ["predicts far more time than it needs", failoverIsOnTime, promisingLittle, settling({})],
  ["does not recover as predicted", matchesWhenSettled, withUnknownGuard, settling({})],
  ["does not recover during reloads", reloadDelaysNothing, withUnknownGuard, settling({ reloads: true })],
  ["lists no unprotected machine", unprotectedIsListed, { status: (status) => ({ ...status, unprotected: [unlisted] }) }, settling({})],
  ["keeps a problem", nothingOutlastsItsReason, { status: (status) => ({ ...status, problems: [outdated] }) }, settling({})],
  [
    "keeps a question",
    nothingOutlastsItsReason,
    { functions: (functions) => [...functions, everAsking] },
    settling({ happenings: [happening(0, "hangs", "worker-2")] }),
  ],
  ["keeps a late machine quarantined", healthyMachinesServe, withoutLateReturns, comingLate],
  [
    "takes failures an hour apart for a mass failure",
    failedTogether,
    { config: longWindow },
    settling({ happenings: [happening(0, "its kubelet dies", "worker-2", day, 3)] }),
  ],
  [
    "cuts a machine that boots",
    noBootIsCut,
    { ...without("lost"), functions: instead(hasty) },
    lasting(16, [happening(120, "hangs", "worker-1"), happening(720, "reboots", "worker-1")], { timing: true, slowBoots: true }),
  ],
])("the judge finds a program that %s", async ([, invariant, sabotage, history]) => {
  const { story, violations } = await simulate(history, { only: invariant, sabotage, settles: false });
  expect(violations, story.join("\n")).toMatchObject([{ invariant }]);
});

test("a silent API, Talos and BMC each cost their timeout, unless the caller aborts", async () => {
  const clock = createFakeTime().clock();
  const world = createFakeWorld(clock, { machines: ["w"] });
  const { cluster, power, talos } = withSilentPeers(world.ports, clock);
  const msOf = async (call) => {
    const from = clock.mono();
    await expect(call()).rejects.toThrow();
    return clock.mono() - from;
  };
  world.api.reachable = false;
  world.machine("w").bmc.silent = true;
  world.machine("w").hang();
  expect(await msOf(() => cluster.nodes())).toBe(10_000);
  expect(await msOf(() => talos.of("w").etcd.status())).toBe(5000);
  expect(await msOf(() => power.of("w").state())).toBe(10_000);
  expect(await msOf(() => cluster.nodes(AbortSignal.abort()))).toBe(0);
});

test("every seed of the newest range has a settled phase, and no older one", () => {
  const hasPhase = (seed) => wholeHistoryOf(firstWithSettledPhase + seed, 0.1).settled !== undefined;
  expect([-2, -1, 0, 1, 2, 3].map(hasPhase)).toEqual([false, false, true, true, true, true]);
});

test("the summary counts only phases in which a machine hung", () => {
  const results = [
    { predicted: "recover", matches: true },
    { predicted: "ask", matches: false },
    { predicted: "none", matches: true },
  ];
  expect(sumSettled(results)).toMatchObject({ phases: 2, mismatches: 1 });
});
