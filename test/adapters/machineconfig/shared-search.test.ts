import { expect, test, vi } from "vitest";
import { createDuplicates } from "#adapters/machineconfig/duplicates.ts";

test("concurrent requests share one search for duplicates, and a later request sees changes", async () => {
  const machines = Array.from({ length: 200 }, (_, index) => ({ name: `m${index}`, node: `m${index}`, address: `10.0.0.${index % 199}` }));
  const declarationOf = vi.fn(() => undefined);
  const duplicates = createDuplicates(declarationOf);
  const answers = await Promise.all(machines.map((machine) => duplicates([machine], machines)));
  const reported = answers.flatMap((answer) => [...answer]).filter(([, problems]) => problems.length > 0);
  expect(reported.map(([name]) => name)).toEqual(["m0", "m199"]);
  expect(declarationOf.mock.calls.length).toBeLessThan(10 * machines.length);
  expect(await duplicates(machines.slice(0, 1), machines.slice(0, -1))).toEqual(new Map([["m0", []]]));
});
