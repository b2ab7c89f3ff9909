import type { CrashEvidence, OutagePattern } from "#adapters/operator/port.ts";
import {
  createRecords,
  type Downtime,
  type EventStore,
  encodeToken,
  isSameJson,
  present,
  type Records,
  type RuntimeContext,
  singleRecord,
} from "#events";
import type { Coverage, MachineLog, OutageRecord } from "../rules/outage.ts";

// The outage log has its own bucket, because controllers scan the whole bucket `seen`.

/** Identifies an outage. */
export type OutageId = Pick<OutageRecord, "machine" | "number">;

export const outageKey = ({ machine, number }: OutageId): string => `outage.${encodeToken(machine)}.${number}`;
const isOutageKey = (key: string): boolean => key.startsWith("outage.");
export const machineLogKey = (machine: string): string => `machine.${encodeToken(machine)}`;
export const coverageKey = "coverage";

type Store = Pick<EventStore, "kv">;

export const outageRecords = ({ kv }: Store): Records<OutageRecord> => createRecords(kv, "outages");
export const machineLogs = ({ kv }: Store): Records<MachineLog> => createRecords(kv, "outages");
export const coverageRecords = ({ kv }: Store): Records<Coverage> => createRecords(kv, "outages");

/** The whole log. */
export interface OutageLog {
  readonly outages: readonly OutageRecord[];
  readonly machines: ReadonlyMap<string, MachineLog>;
  readonly coverage: Coverage | undefined;
}

/** Reads the log from the fleet picture. */
export async function readOutageLog({ picture }: Pick<RuntimeContext, "picture">): Promise<OutageLog> {
  const records = await picture.records<unknown>("outages");
  const outages: OutageRecord[] = [];
  const machines = new Map<string, MachineLog>();
  for (const { key, value } of records.values()) {
    if (isOutageKey(key)) outages.push(value as OutageRecord);
    else if (key.startsWith("machine.")) machines.set((value as MachineLog).machine, value as MachineLog);
  }
  return { outages, machines, coverage: records.get(coverageKey)?.value as Coverage | undefined };
}

/** The machine's newest outage that has ended. */
export async function lastEndedOutage(store: Store, machine: string): Promise<OutageRecord | undefined> {
  const log = await machineLogs(store).get(machineLogKey(machine));
  return log && (await outageRecords(store).get(outageKey({ machine, number: log.value.next - 1 })))?.value;
}

/** Adds crash evidence to an outage, open or ended, and replaces earlier evidence. */
export async function attachEvidence(store: Store, outage: OutageId, { line, signature, source }: CrashEvidence): Promise<void> {
  const evidence = { source: source.slice(0, 40), line: line.slice(0, 300), signature: signature.slice(0, 200) };
  await outageRecords(store).change(outageKey(outage), (known) => known && { ...known, evidence });
}

/** An outage and its workloads date the same loss from different observations. */
const sameLossMs = 2 * 60_000;
/** A workload may stay down while its old machine fails again, so the newest outage is not always the right one. */
const searchedOutages = 10;

/** Adds the downtimes of workloads to the outages in which they began, open or ended. */
export async function attachDowntimes(store: Store, machine: string, all: readonly Downtime[]): Promise<void> {
  const newest = (await machineLogs(store).get(machineLogKey(machine)))?.value.next ?? 0;
  let left = all.map(
    ({ endedAt, isPartial, nodes, since, why, workload }): Downtime => ({
      workload,
      since,
      ...present({ endedAt, isPartial, nodes, why }),
    }),
  );
  for (let number = newest; number > Math.max(0, newest - searchedOutages) && left.length > 0; number -= 1) {
    const outage = await outageRecords(store).change(outageKey({ machine, number }), (known) => {
      const own = left.filter(({ since }) => known && since >= known.start - sameLossMs && since <= (known.end ?? since));
      if (!known || own.length === 0) return undefined;
      const downtimes = [...new Map([...(known.downtimes ?? []), ...own].map((one) => [one.workload, one])).values()];
      return isSameJson(downtimes, known.downtimes) ? undefined : { ...known, downtimes };
    });
    if (outage) left = left.filter(({ since }) => since < outage.start - sameLossMs);
  }
}

/** The outages that are open, or have ended recently. */
export interface RecentOutages {
  read(): Promise<OutageRecord[]>;
  stop(): void;
}

/** Follows the outages that are open or ended within `withinMs`. Only the first `read` scans the log; `onChange` is called after it. */
export function followOutages(
  { clock, picture, store }: Pick<RuntimeContext, "clock" | "picture" | "store">,
  withinMs: number,
  onChange: () => void,
): RecentOutages {
  const changed = new Set<string>();
  let recent: Map<string, OutageRecord> | undefined;
  const stop = picture.onChange((bucket, key) => {
    if (bucket !== "outages" || !isOutageKey(key)) return;
    changed.add(key);
    onChange();
  });
  async function read(): Promise<OutageRecord[]> {
    const known = recent ?? new Map((await readOutageLog({ picture })).outages.map((one) => [outageKey(one), one]));
    // If the store fails below, the next call scans the log again.
    recent = undefined;
    for (const key of [...changed]) {
      changed.delete(key);
      const record = await outageRecords(store).get(key);
      if (record) known.set(key, record.value);
      else known.delete(key);
    }
    for (const [key, { end }] of known) if (end !== undefined && end < clock.now() - withinMs) known.delete(key);
    recent = known;
    return [...known.values()];
  }
  return { read, stop };
}

/** The current patterns. This record is in the bucket `seen`, so that scaling and rollouts need not read the log. */
export interface PatternsRecord {
  readonly offenders: readonly string[];
  readonly patterns: readonly OutagePattern[];
}

export const patternsRecord = singleRecord<PatternsRecord>("seen", "outages.patterns");

/** Reads the patterns from the store or the fleet picture. */
export const readPatterns = async (store: Store): Promise<PatternsRecord> =>
  (await patternsRecord.get(store)) ?? { offenders: [], patterns: [] };
