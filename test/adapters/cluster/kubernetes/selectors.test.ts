import { expect, test } from "vitest";
import { selects } from "#adapters/cluster/kubernetes/scheduling/selectors.ts";
import { driver, gpu, judged } from "#test/lab/kube-devices.ts";

const device = { driver, ...gpu("gpu-0") };
const hundred = JSON.stringify(Array.from({ length: 100 }, (_, at) => at));

test.each(judged)("%s is %s", (selector, matches) => expect(selects(selector, device)).toBe(matches));

test.each(
  Object.entries({
    "is invalid": "device.driver ==",
    "is not a condition": "device.driver",
    "reads a missing attribute": `device.attributes["${driver}"].model != "x"`,
    "reads a prototype": 'device.constructor.name == "Object"',
    "is nested deeply": `${"(".repeat(4000)}true${")".repeat(4000)}`,
    "loops without end": `${`${hundred}.all(x, `.repeat(8)}true${")".repeat(8)}`,
    "doubles a text again and again": `cel.bind(a, "a", ${"cel.bind(a, a + a, ".repeat(28)}a.split("").size() > 0${")".repeat(29)}`,
  }),
)("a selector that %s matches none of many devices", (_, selector) => {
  expect(Array.from({ length: 1000 }, () => selects(selector, { ...device }))).not.toContain(true);
});

test("a regular expression does not backtrack", () => {
  expect(selects(`!"${"a".repeat(60)}!".matches("^(a+)+$")`, device)).toBe(true);
});
