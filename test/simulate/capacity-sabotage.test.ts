import { expect, test } from "vitest";
import { withPool } from "./capacity-kept.ts";
import { capacitySabotages } from "./capacity-sabotage.ts";
import { simulate } from "./simulation.ts";

test.each(capacitySabotages)(
  "the judge finds a program that $does, in a pool that scales",
  async ({ capacity, happenings, invariant, sabotage }) => {
    const history = withPool(happenings, capacity);
    expect((await simulate(history, { only: invariant, sabotage })).violations).toMatchObject([{ invariant }]);
    expect((await simulate(history)).violations).toEqual([]);
  },
);
