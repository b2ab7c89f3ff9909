import { expect, test } from "vitest";
import { mendedInPool } from "./capacity-kept.ts";
import { simulate } from "./simulation.ts";

test.each(mendedInPool)("mended: $defect", async (kept) => {
  const { story, violations } = await simulate(kept);
  expect(violations, story.join("\n")).toEqual([]);
});
