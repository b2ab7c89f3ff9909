import { readFileSync } from "node:fs";
import { expect, test } from "vitest";
import { meaningOf, samplesOf } from "./inventories.ts";
import { storedVersions } from "./stored.ts";

test.each(storedVersions())("the inventories of %s mean the same machines", (version) => {
  const samples = samplesOf(version);
  expect(samples).not.toEqual([]);
  for (const file of samples) expect(meaningOf(file), file).toBe(readFileSync(`${file}.jsonl`, "utf8"));
});
