import { expect, test } from "vitest";
import { faultyFunctions } from "./faulty-functions.ts";
import type { Happening } from "./happenings.ts";
import { happening } from "./kept.ts";
import { simulate } from "./simulation.ts";

async function storyOf(...happenings: readonly Happening[]): Promise<string> {
  const site = { seed: 1, days: 0.04, machines: 8, processes: 1, predictions: true, ownFunctions: true };
  const { story, violations } = await simulate({ ...site, happenings });
  expect(violations, story.join("\n")).toEqual([]);
  return story.join("\n");
}

test.for(faultyFunctions.map(({ id }, nth) => [id, nth] as const))("the function %s breaks no promise", async ([id, nth]) => {
  const story = await storyOf(happening(300, "a faulty function is called", "worker-1", 20, nth), happening(1800, "hangs", "worker-1"));
  expect(story).toContain(`started ${id}`);
});

test("a BMC that is busy after each request delays the predicted recovery", async () => {
  const story = await storyOf(happening(300, "its BMC is busy after each request", "worker-1", 3600), happening(900, "hangs", "worker-1"));
  expect(story).toMatch(/"power on" not-done.*busy.*predicted as recover, and the outcome matches$/ms);
});

test.for(["hangs", "is cut off"] as const)("a machine whose BMC lies is not predicted to recover, and %s", async (failure) => {
  const story = await storyOf(happening(300, "its BMC lies", "worker-1", 3000), happening(1200, failure, "worker-1", 1200));
  expect(story).toMatch(/predicted as (ask|blocked) .*, and the outcome matches$/m);
});
