import { fileURLToPath } from "node:url";
import { expect, test } from "vitest";
import { root } from "#test/docs/pages.ts";
import { budgetSeconds, essentialFiles, findTestFiles, layersFile, select } from "./selection.ts";
import { checkTotal, loadSeconds, readTimes } from "./times.ts";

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
  [budgetSeconds - 1, ["fast"]],
  [budgetSeconds, ["slow"]],
])("a file with a time of %s s is in %j, however long its tests with peers take", (seconds, expected) => {
  const files = [{ file: "a", parts: ["withoutPeers", "withPeers"] }];
  const times = { withoutPeers: { a: seconds }, withPeers: { a: 2 * budgetSeconds } };
  expect(["fast", "quick", "slow"].filter((selection) => select(files, selection, times).length > 0)).toEqual(expected);
  expect(select(files, "peers", times)).toEqual([{ file: "a", parts: ["withPeers"] }]);
});

/** The files that `npm test` runs, of files with these times. */
function fastOf(withoutPeers) {
  const files = Object.keys(withoutPeers).map((file) => ({ file, parts: ["withoutPeers"] }));
  return select(files, "fast", { withoutPeers, withPeers: {} }).map(({ file }) => file);
}

test("the budget is filled with the fastest files", () => {
  const tenth = budgetSeconds / 10;
  expect(fastOf({ a: 5 * tenth, b: 4 * tenth, c: tenth, d: 3 * tenth })).toEqual(["b", "c", "d"]);
});

test("thousands of files that take no time cannot exceed the budget, because each is loaded", () => {
  const fitting = budgetSeconds / loadSeconds;
  const { length } = fastOf(Object.fromEntries(Array.from({ length: 2 * fitting }, (_, index) => [`file-${index}`, 0])));
  expect(length).toBeLessThanOrEqual(fitting);
  expect(length).toBeGreaterThanOrEqual(fitting - 1);
});

test("the layers are checked even if the budget is spent", () => {
  expect(fastOf({ tiny: 0, [layersFile]: 2 * budgetSeconds })).toEqual([layersFile]);
});

test("an essential file uses up the budget first, and a new file runs even then", () => {
  const { recovery } = essentialFiles;
  expect(fastOf({ tiny: 0, [recovery]: 2 * budgetSeconds, new: undefined })).toEqual([recovery, "new"]);
});

test("npm test runs a whole recovery, upgrade, wake and site function", () => {
  const selected = select(findTestFiles(fileURLToPath(root)), "fast", readTimes()).map(({ file }) => file);
  expect(Object.keys(essentialFiles)).toEqual(["recovery", "hang with each power method", "upgrade", "wake", "site function"]);
  for (const file of [...Object.values(essentialFiles), layersFile]) expect(selected).toContain(file);
});

test("the times of both parts may add up to 13,000 s, and above that the slowest files are listed", () => {
  const withoutPeers = { a: 5000, b: 4000 };
  expect(checkTotal({ withoutPeers, withPeers: { b: 4000 } })).toBeUndefined();
  expect(checkTotal({ withoutPeers, withPeers: { b: 4000, c: 2.5 } })).toMatch(
    /13003 s.*\n 8000\.0 s {2}b\n 5000\.0 s {2}a\n {4}2\.5 s {2}c\nSave at least 3 s.*npm test -- --record/,
  );
});
