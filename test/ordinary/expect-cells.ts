import { expect, test } from "vitest";
import { expectedFailures } from "./expected-failures.ts";
import { publishedIds, readResults, resultOf } from "./published.ts";
import type { Cell, Outcome } from "./table.ts";

/** The manual gives whole minutes, so a smaller shift does not outdate it. */
const toleranceSeconds = 30;

function expectAsPublished(id: string, outcome: Outcome): void {
  const advice = `The manual shows another result. If the new one is intended, run: npm run tables -- "${id}" && npm run docs`;
  const stored = readResults()[id];
  const { seconds, work } = resultOf(outcome);
  expect(work, advice).toEqual(stored?.work);
  if (seconds === null || stored.seconds === null) expect(seconds, advice).toBe(stored.seconds);
  else expect(Math.abs(seconds - stored.seconds), advice).toBeLessThanOrEqual(toleranceSeconds);
}

/** Declares a test for each cell. An expected failure must still fail, and must keep every rule that its mark does not name. */
export function expectCells(cells: readonly Cell[]): void {
  for (const { id, play } of cells) {
    const excused = expectedFailures[id];
    test(excused ? `${id} (expected failure)` : id, async () => {
      const outcome = await play();
      const { broken, details } = outcome;
      const unexpected = broken.filter((rule) => !excused?.includes(rule));
      expect(unexpected, `${details}. For the story, run: npm run tables -- --story "${id}"`).toEqual([]);
      if (excused) expect(broken, "The cell passes now. Remove it from expected-failures.ts").not.toEqual([]);
      if (publishedIds.includes(id)) expectAsPublished(id, outcome);
    });
  }
}
