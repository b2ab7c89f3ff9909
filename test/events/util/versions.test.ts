import { expect, test } from "vitest";
import { fullVersion, isAtLeast, isOlder, minorOf, parseVersion, talosVersionIn } from "#events";

test("a written version gets its v, and nothing less than a whole version passes", () => {
  expect(["1.13.9", "v1.14.0-rc.1"].map(fullVersion)).toEqual(["v1.13.9", "v1.14.0-rc.1"]);
  for (const given of ["", "1.13", "latest", "v1.13.9 ", "vv1.1.1"]) expect(fullVersion(given)).toBeUndefined();
});

test("reported versions are read whatever follows them", () => {
  expect(parseVersion("v1.34.3+k3s1")).toEqual({ major: 1, minor: 34, patch: 3, preRelease: undefined });
  expect(["v1.13", "1.9.6-dirty", "v2.0.0", "v1", undefined].map(minorOf)).toEqual([13, 9, undefined, undefined, undefined]);
  expect(["v1.10.0-alpha.1", "v2.0.0", "v1.9.6", "x"].map((one) => isAtLeast(one, 1, 10))).toEqual([true, true, false, false]);
  expect(["Talos (v1.13.9)", "Ubuntu 24.04 (v1.2.3)", ""].map(talosVersionIn)).toEqual(["v1.13.9", undefined, undefined]);
});

test("versions are ordered by their numbers, and a pre-release before its release", () => {
  const ordered = ["v1.9.10", "v1.10.0-alpha.2", "v1.10.0-alpha.10", "v1.10.0-rc.1", "1.10.0", "v1.10.2", "v1.10.11", "v2.0.0"];
  for (const [at, one] of ordered.entries()) expect(ordered.map((other) => isOlder(one, other))).toEqual(ordered.map((_, to) => at < to));
  expect([isOlder("x", "v1.1.1"), isOlder("v1.1", "v1.2.0"), isOlder("v1.34.3+k3s1", "v1.34.3")]).toEqual([false, false, false]);
});
