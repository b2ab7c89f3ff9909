import { createRecords, type EventStore, healthKey, isSameJson } from "#events";
import type { HealthRecord } from "../diagnosis/rules/diagnosis-facts.ts";
import { type Baseline, baselineKey } from "./rules/baseline.ts";
import { firstBaseline } from "./rules/gpus.ts";

interface BaselineRecords {
  of(machine: string): Promise<Baseline>;
  /** Writes only if the record changes. */
  change(machine: string, change: (baseline: Baseline) => Baseline): Promise<void>;
  remove(machine: string): Promise<unknown>;
}

/** The baselines in the store. */
export function createBaselineRecords({ kv }: Pick<EventStore, "kv">): BaselineRecords {
  const records = createRecords<Baseline>(kv, "seen");
  const health = createRecords<HealthRecord>(kv, "seen");
  const first = async (machine: string): Promise<Baseline> => firstBaseline(machine, (await health.get(healthKey(machine)))?.value.gpus);
  return {
    of: async (machine) => (await records.get(baselineKey(machine)))?.value ?? (await first(machine)),
    async change(machine, change): Promise<void> {
      const initial = await first(machine);
      await records.change(baselineKey(machine), (stored) => {
        const next = change(stored ?? initial);
        return isSameJson(stored, next) ? undefined : next;
      });
    },
    remove: (machine) => records.change(baselineKey(machine), () => null),
  };
}
