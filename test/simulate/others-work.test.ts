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
