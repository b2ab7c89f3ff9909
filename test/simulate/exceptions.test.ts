import { expect, test } from "vitest";
import { files, read } from "../docs/pages.ts";
import { describeCounts, exceptionNames, limitsOfPromises } from "./exceptions.ts";
import { happening } from "./kept.ts";
import { simulate } from "./simulation.ts";

test("the judge uses exactly the listed exceptions", () => {
  const used = files("test/simulate/*.ts").flatMap((file) => read(file).match(/(?<=\bexcept\(\s*")[\w-]+/g) ?? []);
  expect([...new Set(used)].toSorted()).toEqual(exceptionNames.toSorted());
});

test("the manual states each exception beside the promise that it weakens", () => {
  const [, ...sections] = read("docs/concepts/guarantees.md").split(/^## /m);
  const stated = sections.map((section) => [section.split("\n", 1)[0], section.match(/(?<=\(`)[\w-]+(?=`\)$)/gm)]);
  expect(Object.fromEntries(stated)).toEqual(limitsOfPromises);
});

test("an exception is counted only in a history that needs it", async () => {
  const site = { seed: 1, days: 0.02, machines: 10, processes: 1 };
  const hang = happening(600, "hangs", "worker-1");
  const plain = await simulate({ ...site, happenings: [hang] });
  const withoutBmc = await simulate({ ...site, happenings: [happening(590, "its BMC is silent", "worker-1", 600), hang] });
  expect(plain.exceptions["no-power-control"]).toBeUndefined();
  expect(withoutBmc.exceptions["no-power-control"]).toBeGreaterThan(5);
  expect(withoutBmc.violations).toEqual([]);
});

test("the table adds up checks and seeds, and lists unused exceptions", () => {
  const table = describeCounts([{ "api-down": 3 }, {}, { "api-down": 4 }]).join("\n");
  expect(table).toMatch(/^api-down +7 +2$/m);
  expect(table).toMatch(/^boot-loop +0 +0$/m);
});
