import { expect, test } from "vitest";
import { happening } from "./kept.ts";
import { simulate } from "./simulation.ts";

/** It is approved after ten seconds, and the machine is reset at second 630. With an odd `nth`, a freeze follows. */
const rebuild = (nth = 2) => happening(600, "rebuild, agreed", "worker-1", 120, nth);

test.each([
  ["during a freeze", [rebuild(19)]],
  ["while its instance dies", [rebuild(), happening(631, "a worker dies", "worker-1", 60)]],
  ["while Lightsout is upgraded", [rebuild(), happening(634, "Lightsout is upgraded", "worker-1", 20, 2)]],
  ["and loses power", [rebuild(), happening(636, "loses power", "worker-1")]],
])("a machine without a BMC is reset once, %s", async (_, happenings) => {
  const site = { seed: 1, days: 0.04, machines: 10, processes: 1, pace: "close", maintenance: true, outlets: true } as const;
  const { story, violations } = await simulate({ ...site, happenings });
  expect(violations, story.join("\n")).toEqual([]);
  expect(
    story.filter((line) => line.includes('intent "wipe its partitions"')),
    story.join("\n"),
  ).toHaveLength(1);
});
