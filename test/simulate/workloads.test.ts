import { expect, test } from "vitest";
import { lasting } from "./exception-histories.ts";
import { happening } from "./kept.ts";
import { dropListWrites } from "./sabotage.ts";
import { simulate } from "./simulation.ts";
import { stuckWorkloadsAreListed } from "./workloads.ts";

const loss = [happening(60, "a Deployment fits only here", "worker-1"), happening(250, "loses power", "worker-1")];
const staysOff = lasting(45, loss, { machines: 5 });
const returns = lasting(55, [...loss, happening(1320, "on", "worker-1")], { machines: 5 });

test.for([
  ["is never listed", staysOff, "put", "the list does not say so"],
  ["stays listed", returns, "delete", "all its pods run"],
] as const)("the judge finds a stuck workload that %s", async ([, history, write, what]) => {
  const { story, violations } = await simulate(history, { settles: false });
  expect(violations, story.join("\n")).toEqual([]);
  const sabotaged = await simulate(history, { only: stuckWorkloadsAreListed, sabotage: { store: dropListWrites(write) }, settles: false });
  expect(sabotaged.violations).toMatchObject([{ what: expect.stringContaining(what) }]);
});
