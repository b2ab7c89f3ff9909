import { globSync, readFileSync } from "node:fs";
import { join } from "node:path";
import { gunzipSync } from "node:zlib";
import { expect, test } from "vitest";
import { builtinTitles, titleTables } from "#functions/shared/titles/mod.ts";
import { root, storedVersions } from "#test/releases/stored.ts";

const namesIn = (text: string, pattern: RegExp): string[] => [...new Set([...text.matchAll(pattern)].map(([, name = ""]) => name))];
const untitled = (names: readonly string[]): string[] => names.filter((name) => !builtinTitles(name));

// Computed names are checked whenever a test runs a built-in function: see `requiringTitles` in ../assemble.ts.
test("every step name that is written out in a runbook has a title", () => {
  const source = globSync(join(root, "functions/**/*.ts")).map((file) => readFileSync(file, "utf8").replace(/^ *\*.*$/gm, ""));
  const call = /(?:(?<!\blog|\.)\.(?:read|run|act|until|sleep|waitFor|approve|emit)(?:<.*>)?|actWhenDrained|titleOf)\(\s*"([^"]+)"/g;
  const names = namesIn(source.join("\n"), call);
  expect(names.length).toBeGreaterThan(300);
  expect(untitled(names)).toEqual([]);
});

test.for(storedVersions())("the built-in steps in the store of release %s have titles", (version) => {
  const store = gunzipSync(readFileSync(join(root, "test/releases", version, "store.db.gz"))).toString("latin1");
  const names = namesIn(store, /"step":"([ !#-~]+)"/g);
  expect(names).toContain("cordon");
  // "off" is a step of the site's own function in these stores.
  expect(untitled(names)).toEqual(["off"]);
});

test("no name is in two tables", () => {
  const names = titleTables.flatMap((table) => Object.values(table).flatMap(Object.keys));
  expect(names).toEqual([...new Set(names)]);
});

test.for([
  ["make safe: after the uncordon: it takes pods", "Wait until the Node can run pods (after the uncordon) (after an interruption)", true],
  ["BIOS update to 2.0.0, try 2: drain", "Drain (attempt 2)", undefined],
  ["check load first: remove its Job", "Run the check load before the change (delete the Job)", true],
  ["switch pdu $1 outlet 1 off", "Turn off outlet 1 of $1", undefined],
  ["Flush the cache", "Flush the cache", undefined],
  ["make safe: Flush the cache", "Flush the cache (after an interruption)", undefined],
  ["make safe: an unknown step", undefined, undefined],
  ["constructor", undefined, undefined],
] as const)("%s is shown as %s", ([name, title, bookkeeping]) => {
  const found = builtinTitles(name);
  expect([found?.title, found?.bookkeeping]).toEqual([title, bookkeeping]);
});

test.for([
  [["command 127.0.0.1:9000 outlet 1"], "Turn outlet 1 back on"],
  [["tasmota 10.0.0.5"], "Turn the outlet back on"],
  [["apc 10.0.3.1 outlet 1", "apc 10.0.3.2 outlet 1"], "Turn outlet 1 of 10.0.3.1 back on"],
] as const)("the first of the outlets %j is shown as %s", ([result, title]) => {
  const journal = [{ is: "done", step: "which outlets to switch off", result }];
  expect(builtinTitles(`switch ${result[0]} back on, once more`, journal)?.title).toBe(title);
});
