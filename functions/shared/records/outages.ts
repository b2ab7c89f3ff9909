import type { CrashEvidence, OutagePattern } from "#adapters/operator/port.ts";
import { createRecords, type EventStore, encodeToken, type Records, type RuntimeContext, singleRecord } from "#events";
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

/** Adds crash evidence to an outage, open or ended, and replaces earlier evidence. */
export async function attachEvidence(store: Store, outage: OutageId, { line, signature, source }: CrashEvidence): Promise<void> {
  const evidence = { source: source.slice(0, 40), line: line.slice(0, 300), signature: signature.slice(0, 200) };
  await outageRecords(store).change(outageKey(outage), (known) => known && { ...known, evidence });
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
