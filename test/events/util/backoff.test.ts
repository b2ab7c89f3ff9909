import { expect, test } from "vitest";
import { backoffMs } from "#events/util/backoff.ts";

test("a pause doubles up to its limit, and stays there after any number of failures", () => {
  expect([0, 1, 2, 3, 5000].map((failures) => backoffMs(200, failures, 1000))).toEqual([200, 400, 800, 1000, 1000]);
  expect(backoffMs(200, 10)).toBe(204_800);
});
