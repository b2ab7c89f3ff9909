import { expect, test } from "vitest";
import { files, read, section } from "../docs/pages.ts";
import { exceptionHistories, type ShortHistory } from "./exception-histories.ts";
import { describeCounts, type ExceptionName, exceptionNames, knownDefects, limitsOfPromises } from "./exceptions.ts";
import { known } from "./known-kept.ts";
import { simulate } from "./simulation.ts";

test("the judge uses exactly the listed exceptions", () => {
  const used = files("test/simulate/*.ts").flatMap((file) => read(file).match(/(?<=\bexcept\(\s*")[\w-]+/g) ?? []);
  expect([...new Set(used)].toSorted()).toEqual(exceptionNames.toSorted());
});

test("the manual states each limit beside the promise that it weakens, and each known defect", () => {
  const [, ...promises] = section("docs/concepts/guarantees.md", "Guarantees").split(/^### /m);
  // Users do not need the simulator's names, so each is in a comment at the end of its line.
  const nameOf = (limit: string) => /<!-- ([\w-]+) -->$/.exec(limit)?.[1] ?? limit;
  const stated = promises.map((promise) => [promise.split("\n", 1)[0], (promise.match(/(?<=^- ).+/gm) ?? []).map(nameOf)]);
  expect(Object.fromEntries(stated)).toEqual({ ...limitsOfPromises, "Known defects": knownDefects });
});

const histories: Readonly<Record<ExceptionName, ShortHistory>> = { ...exceptionHistories, ...known };

test("each exception has a history", () => {
  expect(Object.keys(histories).toSorted()).toEqual(exceptionNames.toSorted());
});

test.each(Object.keys(histories) as ExceptionName[])("the history of %s fails without that exception", async (name) => {
  const { settles = false, ...history } = histories[name];
  const { exceptions, story, violations } = await simulate(history, { settles });
  expect(violations, story.join("\n")).toEqual([]);
  expect(exceptions[name], story.join("\n")).toBeGreaterThan(0);
  const strict = await simulate(history, { settles, without: name, endsAtViolation: true });
  expect(strict.violations, `Delete the exception if Lightsout no longer needs it.\n${story.join("\n")}`).not.toEqual([]);
});

test("the table adds up checks and seeds, and lists unused exceptions", () => {
  const table = describeCounts([{ "api-down": 3 }, {}, { "api-down": 4 }]).join("\n");
  expect(table).toMatch(/^api-down +7 +2$/m);
  expect(table).toMatch(/^new-pet +0 +0$/m);
});
