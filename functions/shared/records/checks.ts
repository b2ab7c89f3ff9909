import type { CheckState, JobName } from "#adapters/checks/port.ts";
import { type EventStore, machineRecord } from "#events";

/** The state of one machine's unattended checks, stored in the bucket `seen`. */
export interface MachineChecks {
  readonly machine: string;
  /** The check that is running now. Only checks with `when: [idle]` are recorded here. */
  readonly running?: RunningCheck;
  /** The last result of each check. */
  readonly results: readonly CheckResult[];
}

export interface RunningCheck {
  readonly name: string;
  readonly since: number;
  readonly bootId: string;
  readonly job?: JobName;
}

export interface CheckResult {
  readonly name: string;
  readonly at: number;
  readonly is: "passed" | "failed" | "not-started";
  readonly seen: string;
}

export const checksRecord = machineRecord<MachineChecks>("seen", "checks.");

export function verdictOf({ is, notStarted }: CheckState): CheckResult["is"] {
  if (is === "passed") return is;
  return notStarted ? "not-started" : "failed";
}

/** The record with a new result of one check. */
export function withResult({ results, ...record }: MachineChecks, result: CheckResult): MachineChecks {
  const last = results.find(({ name }) => name === result.name);
  // A check without a result does not disprove an earlier failure.
  const kept = result.is === "not-started" && last?.is === "failed" ? { ...last, at: result.at } : result;
  return { ...record, results: [...results.filter((one) => one !== last), kept] };
}

/** Stores the result of a check that a run has made. */
export async function storeResult(store: Pick<EventStore, "kv">, machine: string, result: CheckResult): Promise<void> {
  await checksRecord.change(store, machine, (record) => withResult(record ?? { machine, results: [] }, result));
}
