import { expect, test } from "vitest";
import { mendedInQueues } from "./queued-kept.ts";
import { simulate } from "./simulation.ts";

test.each(mendedInQueues)("mended: $defect", async (kept) => {
  const { story, violations } = await simulate(kept, { endsAtRest: true });
  expect(violations, story.join("\n")).toEqual([]);
});
