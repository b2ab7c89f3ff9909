import { expect, test } from "vitest";
import type { FunctionSpec } from "#events";
import type { Happening } from "./happenings.ts";
import { happening } from "./kept.ts";
import type { Sabotage } from "./process.ts";
import { keepsLastReplica } from "./removals.ts";
import { wholeHistoryOf } from "./seeds.ts";
import { type History, simulate } from "./simulation.ts";

const site = { seed: 1, days: 0.04, machines: 8, processes: 1, maintenance: true, removals: true };
const historyOf = (...happenings: Happening[]): History => ({ ...site, happenings });
const [keeps, wipes] = [0, 2];
const both = (nth: number): Happening => happening(600, "removal of both replicas", "worker-4", 10, nth);

test.each([
  ["keeps its system", happening(600, "removal with a crash", "worker-4", 10, 4)],
  ["is wiped", happening(600, "removal with a crash", "worker-4", 10, 10)],
  ["shares the only replicas with another that is removed", both(wipes)],
])("exactly one machine is removed if it %s", async (_, one) => {
  const { story, violations } = await simulate(historyOf(one));
  const told = story.join("\n");
  expect(violations, told).toEqual([]);
  expect(told.match(/ remove \w+: finished ok/g), told).toHaveLength(1);
});

const withoutEffects = (spec: FunctionSpec): FunctionSpec => ({
  ...spec,
  handler: (context) => spec.handler({ ...context, ports: { ...context.ports, storage: { removalEffects: async () => [] } } }),
});
const blind: Sabotage = { functions: (all) => all.map((spec) => (spec.id === "remove" ? withoutEffects(spec) : spec)) };

test.each([
  ["os-reset", wipes],
  ["os-shutdown", keeps],
])("the judge notices the %s of a removal that does not read the replicas", async (verb, nth) => {
  const { violations } = await simulate(historyOf(both(nth)), { only: keepsLastReplica, sabotage: blind });
  expect(violations).toMatchObject([{ what: expect.stringContaining(`${verb} reaches`) }]);
});

test("random histories of the newest seeds have firmware rollouts and removals", () => {
  const kinds = wholeHistoryOf(5_000_000, 30).happenings.map(({ what }) => what);
  expect(kinds).toEqual(expect.arrayContaining(["firmware rollout with a crash", "removal with a crash", "removal of both replicas"]));
});
