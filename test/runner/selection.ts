import { globSync, readFileSync } from "node:fs";
import { join } from "node:path";
import type { Part, Times } from "./times.ts";

/** A file whose tests without peers take this long is slow. */
export const slowSeconds = 10;
/** `--quick` runs the files that take less than this. */
export const quickSeconds = 0.3;

export interface TestFile {
  /** The path from the root of the checkout. */
  readonly file: string;
  readonly parts: readonly Part[];
}

/** The parts that each selection runs, and the recorded times that it accepts. */
export const selections = {
  fast: { parts: ["withoutPeers"], from: 0, below: slowSeconds },
  slow: { parts: ["withoutPeers"], from: slowSeconds, below: Number.POSITIVE_INFINITY },
  peers: { parts: ["withPeers"], from: 0, below: Number.POSITIVE_INFINITY },
  all: { parts: ["withoutPeers", "withPeers"], from: 0, below: Number.POSITIVE_INFINITY },
  quick: { parts: ["withoutPeers"], from: 0, below: quickSeconds },
} satisfies Record<string, { parts: Part[]; from: number; below: number }>;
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

/** The files of a selection, each with only the selected parts. A file without a recorded time counts as fast. */
export function select(files: readonly TestFile[], selection: Selection, times: Times): TestFile[] {
  const { below, from, parts } = selections[selection];
  return files.flatMap(({ file, parts: present }) => {
    const seconds = times.withoutPeers[file] ?? 0;
    const selected = parts.filter((part) => present.includes(part));
    return selected.length > 0 && seconds >= from && seconds < below ? [{ file, parts: selected }] : [];
  });
}
