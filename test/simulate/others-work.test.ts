import { expect, test } from "vitest";
import { happening } from "./kept.ts";
import { noFlashIsCut, noMaintenanceIsCut } from "./others-work.ts";
import { without } from "./sabotage.ts";
import { type History, simulate } from "./simulation.ts";

const history: History = {
  seed: 1,
  days: 0.05,
  machines: 10,
  processes: 2,
  happenings: [
    happening(600, "its firmware is flashed", "worker-1", 480, 1),
    happening(900, "another controller works on it", "worker-2", 1200, 0),
    happening(3300, "hangs with a staged update", "worker-3", 20, 0),
  ],
};

test("flashes and maintenance are not interrupted, and hung machines are recovered afterwards", async () => {
  const { story, violations } = await simulate(history);
  const told = story.join("\n");
  expect(violations, told).toEqual([]);
  expect(told.match(/worker-\d(?= node-lost \w+: finished ok)/g), told).toEqual(["worker-2", "worker-3"]);
});

test.for([
  ["firmware", noFlashIsCut],
  ["maintenance", noMaintenanceIsCut],
] as const)("the judge notices a missing guard %s", async ([guard, only]) => {
  expect((await simulate(history, { only, sabotage: without(guard) })).violations).toHaveLength(1);
});

// A short form of seed 7713382.
test("a mark is hidden by a hang that takes the API in the same instant, but not by a later one", async () => {
  const withoutApi = (...happenings) => ({
    ...{ seed: 1, days: 0.01, machines: 6, processes: 1, oneControlPlane: true, quorumLoss: true },
    happenings,
  });
  const atOnce = await simulate(withoutApi(happening(310, "another controller works on it", "cp-1", 1200, 2)), { settles: false });
  expect(atOnce).toMatchObject({ acts: 2, violations: [] });

  const later = withoutApi(happening(310, "another controller works on it", "cp-1", 1200, 5), happening(340, "hangs", "cp-1"));
  expect(await simulate(later, { settles: false })).toMatchObject({ acts: 0, violations: [] });
  const { violations } = await simulate(later, { only: noMaintenanceIsCut, sabotage: without("quorum-loss"), settles: false });
  expect(violations).toHaveLength(1);
});
