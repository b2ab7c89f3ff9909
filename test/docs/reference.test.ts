import { readFileSync } from "node:fs";
import { expect, test } from "vitest";
import { builtinList } from "#test/runner/builtin-list.ts";
import { files, read } from "./pages.ts";
import { generatedPages, tables, written } from "./tables.ts";

const pages = generatedPages.map((name) => ({ name, text: readFileSync(new URL(`../../${name}`, import.meta.url), "utf8") }));

test.for(pages)("$name matches the code (npm run docs writes it)", async ({ text }) => {
  expect((await written(text)).split("\n")).toEqual(text.split("\n"));
});

test("every generated part is on a page", async () => {
  const parts = pages.flatMap(({ text }) => [...text.matchAll(/<!-- generated: ([\w-]+) -->/g)].map(([, name]) => name));
  expect(parts.toSorted()).toEqual(Object.keys(await tables()).toSorted());
});

test("the commands include one that also has subcommands, and not the one for completion scripts", async () => {
  const { commands } = await tables();
  expect(commands).toMatch(/`lightsout report` .*`--since <time>`.*\n\| `lightsout report clear <machine>`/);
  expect(commands).not.toContain("lightsout complete ");
});

test("functions/builtin.ts lists every described runbook (npm run generate writes it)", () => {
  expect(read("functions/builtin.ts")).toBe(builtinList());
});

test("every promise of the runtime has a test, and no test names another promise", () => {
  const promised = read("docs/contributing/promises.md").match(/(?<=^### )\d+/gm);
  const named = files("test/**/*.test.ts").flatMap((file) => [...read(file).matchAll(/["`]promise ([\d and]+): /g)]);
  const tested = named.flatMap(([, numbers]) => numbers.split(" and "));
  expect(new Set(tested)).toEqual(new Set(promised));
});
