import { type EventStore, isSameJson, machineRecord } from "#events";
import type { Baseline } from "../rules/baseline/baseline.ts";
import { firstBaseline } from "../rules/baseline/gpus.ts";
import { healthRecord } from "./diagnosis.ts";

export const baselineRecord = machineRecord<Baseline>("seen", "baseline.");

interface BaselineRecords {
  of(machine: string): Promise<Baseline>;
  /** Writes only if the record changes. */
  change(machine: string, change: (baseline: Baseline) => Baseline): Promise<void>;
  remove(machine: string): Promise<unknown>;
}

/** The baselines in the store. */
export function createBaselineRecords(store: Pick<EventStore, "kv">): BaselineRecords {
  const initialOf = async (machine: string): Promise<Baseline> => firstBaseline(machine, (await healthRecord.get(store, machine))?.gpus);
  return {
    of: async (machine) => (await baselineRecord.get(store, machine)) ?? (await initialOf(machine)),
    async change(machine, change): Promise<void> {
      const initial = await initialOf(machine);
      await baselineRecord.change(store, machine, (stored) => {
        const next = change(stored ?? initial);
        return isSameJson(stored, next) ? undefined : next;
      });
    },
    remove: (machine) => baselineRecord.change(store, machine, () => null),
  };
}
