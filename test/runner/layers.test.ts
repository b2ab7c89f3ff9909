import { join } from "node:path";
import { expect, test } from "vitest";
import { findLayerErrors, whyForbidden } from "#test/runner/layers.ts";

test("every import in events/ and functions/ follows the layers", () => {
  expect(findLayerErrors(join(import.meta.dirname, "../.."))).toEqual([]);
});

test.each([
  ["events/util/clock.ts", "../store/store.ts"],
  ["functions/shared/steps/drain.ts", "../../scaling/steps/timed-wake.ts"],
  ["functions/recovery/node-lost.ts", "../repair/steps/repair.ts"],
  ["functions/recovery/node-lost.ts", "#functions/shared/steps/power.ts"],
  ["functions/recovery/controllers/controller.ts", "../steps/lost.ts"],
  ["functions/drift/rules/differences.ts", "../../shared/probes/lost.ts"],
  ["functions/operator/why.ts", "../guards/quiet.ts"],
])("%s must not import %s", (file, specifier) => {
  expect(whyForbidden(file, specifier)).toBeDefined();
});
