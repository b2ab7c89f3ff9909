import { type SpawnSyncReturns, spawnSync } from "node:child_process";
import { appendFileSync, copyFileSync } from "node:fs";
import { hasRunTwice, type Lifetime } from "./heartbeats.ts";

/** The state of a volume after a story. */
export interface Audit {
  /** The records that a writer has reported after their fsync. */
  readonly acknowledged: number;
  /** Acknowledged records that are not on the disk. Two writers can lose records and still leave a clean file system. */
  readonly lost: number;
  readonly hadTwoWriters: boolean;
  readonly isFsckClean: boolean;
}

/** Compares a copy of `<app>.img` with the reports of its writers. The output of the tools goes to `audit.log`. */
export function auditVolume(app: string, writers: readonly Lifetime[]): Audit {
  const copy = `${app}.copy.img`;
  copyFileSync(`${app}.img`, copy);
  // A mount would replay the journal too. Nothing else is repaired.
  inspect("e2fsck", "-y", "-E", "journal_only", copy);
  const stored = new Set(inspect("debugfs", "-c", "-R", "cat records", copy).stdout.split("\n"));
  const records = writers.flatMap(({ lines }) => lines);
  return {
    acknowledged: records.length,
    lost: records.filter((record) => !stored.has(record)).length,
    hadTwoWriters: hasRunTwice(writers, app),
    isFsckClean: inspect("e2fsck", "-f", "-n", copy).status === 0,
  };
}

/** An exit code is a finding here, so this throws only if the program cannot run. */
function inspect(program: string, ...args: string[]): SpawnSyncReturns<string> {
  const result = spawnSync(program, args, { encoding: "utf8" });
  if (result.error) throw result.error;
  appendFileSync("audit.log", `$ ${program} ${args.join(" ")}\n${result.stdout}${result.stderr}`);
  return result;
}
