import { createRecords } from "../store/records.ts";
import type { EventStore } from "../store/store.ts";
import { isSameJson } from "../util/json.ts";

/** Too many machines of a group are lost at once, or were until recently. */
export interface Storm {
  /** `the fleet`, or the switch or PDU that the machines share. */
  readonly group: string;
  /** ISO 8601. */
  readonly since: string;
  /** When the number of lost machines was first seen to be within the limit again; absent while it is above. ISO 8601. */
  readonly calm?: string;
}

/** The current storms. All workers share them, and they survive a restart of all workers. */
export interface Storms {
  all(): Promise<readonly Storm[]>;
  /** Replaces the storms by the result of `next`. Writes nothing if that is the same. */
  change(next: (now: readonly Storm[]) => readonly Storm[]): Promise<readonly Storm[]>;
}

/** @param key encoded machine names contain no dots, so one with a dot cannot collide with them */
export function createStorms(store: EventStore, key = "storms.now"): Storms {
  const records = createRecords<readonly Storm[]>(store.kv, "seen");
  return {
    all: async () => (await records.get(key))?.value ?? [],
    async change(next) {
      const after = await records.change(key, (now = []) => {
        const then = next(now);
        return isSameJson(then, now) ? undefined : then;
      });
      return after ?? [];
    },
  };
}
