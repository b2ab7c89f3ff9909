import { globSync, readFileSync } from "node:fs";
import { join } from "node:path";
import { loadSeconds, type Part, type Times } from "./times.ts";

/** `npm test` runs as many files as fit into this sum of recorded seconds. A run must stay under five minutes on two idle cores. */
export const budgetSeconds = 350;
/** `--quick` runs the files that take less than this. */
export const quickSeconds = 0.3;

/** The files that `npm test` runs however long they take. Each follows one of the main jobs from its event to its end. */
export const essentialFiles = {
  recovery: "test/functions/recovery/lost.test.ts",
  "hang with each power method": "test/ordinary/hang.test.ts",
  upgrade: "test/functions/upgrade/upgrade.test.ts",
  wake: "test/functions/scaling/arrival.test.ts",
  "site function": "test/e2e/functions.test.ts",
};

/** This file is a part of the lint, so `npm test` always runs it too. */
export const layersFile = "test/runner/layers.test.ts";

export interface TestFile {
  /** The path from the root of the checkout. */
  readonly file: string;
  readonly parts: readonly Part[];
}

/** The parts that each selection runs. */
export const selections = {
  fast: ["withoutPeers"],
  slow: ["withoutPeers"],
  peers: ["withPeers"],
  all: ["withoutPeers", "withPeers"],
  quick: ["withoutPeers"],
} satisfies Record<string, Part[]>;
export type Selection = keyof typeof selections;

/** Finds a file's parts in its text, because loading every file takes too long. The reporter checks the answer for each file that runs. */
export function partsOf(source: string): Part[] {
  if (/^\/\/ @module-tag peer$/m.test(source)) return ["withPeers"];
  return /\btags:.*"peer"/.test(source) ? ["withoutPeers", "withPeers"] : ["withoutPeers"];
}

/** Every test file of a checkout. */
export function findTestFiles(root: string): TestFile[] {
  const files = globSync("test/**/*.test.ts", { cwd: root }).toSorted();
  return files.map((file) => ({ file, parts: partsOf(readFileSync(join(root, file), "utf8")) }));
}

/** The essential files and those without a recorded time, and then the fastest of the others until the budget is spent. */
function fillBudget(files: readonly TestFile[], { withoutPeers }: Times): Set<string> {
  const essential = new Set([...Object.values(essentialFiles), layersFile]);
  const isRequired = (file: string): boolean => essential.has(file) || withoutPeers[file] === undefined;
  const costOf = (file: string): number => loadSeconds + (withoutPeers[file] ?? 0);
  const candidates = files.filter(({ parts }) => parts.includes("withoutPeers")).map(({ file }) => file);
  const chosen = new Set(candidates.filter(isRequired));
  let spent = [...chosen].reduce((sum, file) => sum + costOf(file), 0);
  for (const file of candidates.filter((one) => !chosen.has(one)).toSorted((one, other) => costOf(one) - costOf(other))) {
    spent += costOf(file);
    if (spent > budgetSeconds) break;
    chosen.add(file);
  }
  return chosen;
}

/** The files of a selection, each with only the selected parts. */
export function select(files: readonly TestFile[], selection: Selection, times: Times): TestFile[] {
  const fast = fillBudget(files, times);
  const accepts: Record<Selection, (file: string) => boolean> = {
    fast: (file) => fast.has(file),
    slow: (file) => !fast.has(file),
    peers: () => true,
    all: () => true,
    quick: (file) => (times.withoutPeers[file] ?? 0) < quickSeconds,
  };
  return files.flatMap(({ file, parts: present }) => {
    const parts = selections[selection].filter((part) => present.includes(part));
    return parts.length > 0 && accepts[selection](file) ? [{ file, parts }] : [];
  });
}
