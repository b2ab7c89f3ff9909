import { driftFound, driftGone, type EventDefinition, isEventOf, type RuntimeContext, shareReadings, upgradeRolledBack } from "#events";
import type { Drift } from "../../shared/fleet/history.ts";

/** The drift and the rollbacks that events have reported, by machine. */
export interface Reports {
  /** The drift of each machine that had any at its last comparison. */
  readonly drift: ReadonlyMap<string, readonly Drift[]>;
  /** The version of Talos that a machine has last rolled back from. */
  readonly rolledBack: ReadonlyMap<string, string | undefined>;
}

/** Returns a function that reads the reports. Each call reads only the events since the last one. */
export function followReports({ bus, store }: Pick<RuntimeContext, "bus" | "store">): () => Promise<Reports> {
  const drift = new Map<string, readonly Drift[]>();
  const rolledBack = new Map<string, string | undefined>();
  let after = 0;
  return shareReadings(async () => {
    const until = await bus.position();
    if (until === after) return { drift, rolledBack };
    const read = ({ lane, type }: Pick<EventDefinition, "lane" | "type">) => store.log.read("events", `${lane}.${type}.*`, { after });
    const records = (await Promise.all([driftFound, driftGone, upgradeRolledBack].map(read))).flat();
    for (const record of records.filter(({ seq }) => seq <= until).toSorted((a, b) => a.seq - b.seq)) {
      const stored = bus.read(record);
      if ("unusable" in stored) continue;
      const { event } = stored;
      const data = event.data as { readonly drift: readonly Drift[]; readonly wanted?: string };
      if (isEventOf(driftFound, event)) drift.set(event.subject, data.drift);
      else if (isEventOf(driftGone, event)) drift.delete(event.subject);
      else if (isEventOf(upgradeRolledBack, event)) rolledBack.set(event.subject, data.wanted);
    }
    after = until;
    return { drift, rolledBack };
  });
}
