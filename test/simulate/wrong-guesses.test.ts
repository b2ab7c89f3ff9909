import { expect, test } from "vitest";
import { besidePool } from "./happenings.ts";
import { happening } from "./kept.ts";
import { simulate } from "./simulation.ts";

test("a workload that two kinds of machine do not help gets the third, and no second machine of a kind", async () => {
  const happenings = [happening(2400, "a workload needs a larger kind of machine", "gpu-1", 1800, 1)];
  const { story, violations } = await simulate({
    seed: 1_000_003,
    days: 0.06,
    processes: 2,
    machines: besidePool,
    capacity: { min: 0 },
    happenings,
  });
  const told = story.join("\n");
  expect(violations, told).toEqual([]);
  expect(told.split("everything that was broken is repaired")[0]?.match(/gpu-\d(?= wake \w+: finished ok)/g), told).toEqual([
    "gpu-1",
    "gpu-3",
    "gpu-4",
  ]);
});
