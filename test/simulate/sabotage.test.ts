import { expect, test } from "vitest";
import { historyOf } from "./happenings.ts";
import { sabotages } from "./sabotage.ts";
import { simulate } from "./simulation.ts";

test.each(sabotages)("the judge finds a program that $does, within three seeds", async ({ first, invariant, sabotage }) => {
  const found = async () => {
    for (let seed = first; seed < first + 3; seed += 1) {
      const history = historyOf(seed, 1, false);
      const [violation] = (await simulate(history, { only: invariant, sabotage, settles: false })).violations;
      if (violation) return { history, end: Math.min(86_400, violation.at + 3600) };
    }
    throw new Error(`nothing was found wrong: ${invariant}`);
  };
  const { history, end } = await found();
  // Without the sabotage, the same history must pass until an hour after that violation.
  const beginning = { ...history, days: end / 86_400, happenings: history.happenings.filter(({ at }) => at < end) };
  expect((await simulate(beginning, { only: invariant, settles: false })).violations).toEqual([]);
});
