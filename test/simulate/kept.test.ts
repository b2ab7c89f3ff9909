import { expect, test } from "vitest";
import { mended } from "./kept.ts";
import { known } from "./known-kept.ts";
import { simulate } from "./simulation.ts";

test.each(mended)("mended: $defect", async (kept) => {
  const { story, violations } = await simulate(kept);
  expect(violations, story.join("\n")).toEqual([]);
});

/** A test that fails here is good news: move the history from `known` to `mended`, where it must never fail again. */
test.each(known)("not mended yet: $defect", async (kept) => {
  const { violations } = await simulate(kept, { only: kept.invariant });
  expect(violations, "it is mended: move it from known-kept.ts to `mended` in kept.ts").toMatchObject([{ invariant: kept.invariant }]);
});
