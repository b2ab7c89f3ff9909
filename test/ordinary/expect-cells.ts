import { expect, test } from "vitest";
import { expectedFailures } from "./expected-failures.ts";
import type { Cell } from "./table.ts";

/** Declares a test for each cell. An expected failure must still fail, and must keep every rule that its mark does not name. */
export function expectCells(cells: readonly Cell[]): void {
  for (const { id, play } of cells) {
    const excused = expectedFailures[id];
    test(excused ? `${id} (expected failure)` : id, async () => {
      const { broken, details } = await play();
      const unexpected = broken.filter((rule) => !excused?.includes(rule));
      expect(unexpected, `${details}. For the story, run: npm run tables -- --story "${id}"`).toEqual([]);
      if (excused) expect(broken, "The cell passes now. Remove it from expected-failures.ts").not.toEqual([]);
    });
  }
}
