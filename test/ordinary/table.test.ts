import { expect, test } from "vitest";
import { expectedFailures } from "./expected-failures.ts";
import { publishedIds } from "./published.ts";
import { toMarkdown } from "./table.ts";
import { tables } from "./tables.ts";

test("every expected failure, and every result in the manual, names a cell", () => {
  const ids = new Set(tables.flatMap(({ cells }) => cells.map(({ id }) => id)));
  expect([...Object.keys(expectedFailures), ...publishedIds].filter((id) => !ids.has(id))).toEqual([]);
});

test("a table shows a failing cell in bold, and leaves a cell empty that was not played", () => {
  const markdown = toMarkdown([
    { row: "hang", column: "quick", text: "2", broken: [], details: "" },
    { row: "panic", column: "none", text: "27 (4)", broken: ["pods late"], details: "" },
  ]);
  expect(markdown.split("\n")).toEqual(["|  | quick | none |", "| --- | --- | --- |", "| hang | 2 |  |", "| panic |  | **27 (4)** |"]);
});
