import { fileURLToPath } from "node:url";
import { expect, test } from "vitest";
import { root } from "#test/docs/pages.ts";
import { findTestFiles, select } from "./selection.ts";
import { readTimes } from "./times.ts";

test("fast, slow and peers together select every part of every file once", () => {
  const files = findTestFiles(fileURLToPath(root));
  const listed = (selected) => selected.flatMap(({ file, parts }) => parts.map((part) => `${file} ${part}`)).toSorted();
  const together = ["fast", "slow", "peers"].flatMap((selection) => select(files, selection, readTimes()));
  expect(files.length).toBeGreaterThan(600);
  expect(listed(together)).toEqual(listed(files));
  expect(select(files, "all", readTimes())).toEqual(files);
});

test.each([
  [undefined, ["fast", "quick"]],
  [0.1, ["fast", "quick"]],
  [9.9, ["fast"]],
  [10, ["slow"]],
])("a file with a time of %s s is in %j, however long its tests with peers take", (seconds, expected) => {
  const files = [{ file: "a", parts: ["withoutPeers", "withPeers"] }];
  const times = { withoutPeers: { a: seconds }, withPeers: { a: 100 } };
  expect(["fast", "quick", "slow"].filter((selection) => select(files, selection, times).length > 0)).toEqual(expected);
  expect(select(files, "peers", times)).toEqual([{ file: "a", parts: ["withPeers"] }]);
});
