import { expect, test } from "vitest";
import { gpuSabotages } from "./gpu-sabotage.ts";
import { simulate } from "./simulation.ts";

test.each(gpuSabotages)("the judge finds a program that $does, with sick GPUs", async ({ happenings, invariant, sabotage }) => {
  const days = happenings[0]?.what === "a GPU keeps failing" ? 0.32 : 0.04;
  const history = { seed: 1, days, machines: 10, processes: 1, gpus: true, happenings };
  expect((await simulate(history, { only: invariant, sabotage })).violations).toMatchObject([{ invariant }]);
  expect((await simulate(history, { endsAtRest: true })).violations).toEqual([]);
});
