import { readFileSync, writeFileSync } from "node:fs";
import { fileURLToPath } from "node:url";

/** A file has up to two parts, which are selected and measured separately: the tests with the tag `peer`, and the others. */
const parts = ["withoutPeers", "withPeers"] as const;
export type Part = (typeof parts)[number];

/** The measured seconds of each part, by the path of its file. */
export type Times = Readonly<Record<Part, Readonly<Record<string, number>>>>;

/** The time that one part of a file took. */
export interface Measured {
  readonly file: string;
  readonly part: Part;
  readonly seconds: number;
}

const path = fileURLToPath(new URL("times.json", import.meta.url));

/** Reads the committed times. */
export const readTimes = (): Times => JSON.parse(readFileSync(path, "utf8"));

/** Updates the measured parts, keeps the others, and removes those that no longer exist. */
export function recordTimes(measured: readonly Measured[], exists: (file: string, part: Part) => boolean): void {
  const before = readTimes();
  const updated = parts.map((part) => {
    const times = { ...before[part] };
    for (const { file, seconds } of measured.filter((one) => one.part === part)) times[file] = Math.floor(seconds * 10) / 10;
    const files = Object.keys(times).filter((file) => exists(file, part));
    return [part, Object.fromEntries(files.toSorted().map((file) => [file, times[file]]))];
  });
  writeFileSync(path, `${JSON.stringify(Object.fromEntries(updated), null, 2)}\n`);
}

/** The files with a recorded time for tests that no longer exist. */
export function staleFiles(times: Times, exists: (file: string, part: Part) => boolean): string[] {
  return parts.flatMap((part) => Object.keys(times[part]).filter((file) => !exists(file, part)));
}
