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

/** What a file costs beside its recorded time, which excludes its imports and Vitest's own work. */
export const loadSeconds = 0.1;

/** The limit for the sum of all recorded times. Four files run at once, so the whole check then takes about 55 minutes. */
const limitSeconds = 13_000;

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

/** Returns a message if the recorded times of the whole check are above their limit. */
export function checkTotal(times: Times): string | undefined {
  const byFile = new Map<string, number>();
  for (const [file, seconds] of parts.flatMap((part) => Object.entries(times[part]))) byFile.set(file, (byFile.get(file) ?? 0) + seconds);
  const total = [...byFile.values()].reduce((sum, seconds) => sum + seconds, 0);
  if (total <= limitSeconds) return undefined;
  const slowest = [...byFile].toSorted(([, one], [, other]) => other - one).slice(0, 20);
  return [
    `The times in test/runner/times.json add up to ${Math.ceil(total)} s, and the limit is ${limitSeconds} s. The slowest files are:`,
    ...slowest.map(([file, seconds]) => timeLine(file, seconds)),
    `Save at least ${Math.ceil(total - limitSeconds)} s without removing a test, then run: npm test -- --record <names>`,
    "For ways to save time, see docs/contributing/tests.md#make-a-test-faster",
  ].join("\n");
}

/** One line in a list of files with their times. */
export const timeLine = (file: string, seconds: number): string => `${seconds.toFixed(1).padStart(7)} s  ${file}`;
