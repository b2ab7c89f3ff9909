import { expect, test } from "vitest";
import { maintenanceSabotages } from "./sabotage.ts";
import { simulate } from "./simulation.ts";

test.each(maintenanceSabotages)(
  "the judge finds a program that $does, on a day of maintenance",
  async ({ happenings, invariant, sabotage }) => {
    const history = { seed: 1, days: 0.1, machines: 10, processes: 1, maintenance: true, happenings };
    expect((await simulate(history, { only: invariant, sabotage })).violations).toMatchObject([{ invariant }]);
    expect((await simulate(history, { endsAtRest: true })).violations).toEqual([]);
  },
);
