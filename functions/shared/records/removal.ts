import { createIncidents, createLedger, type EventStore, type Settings } from "#events";

/** What a removal reads from the store, and leaves there. */
export interface Removals {
  /** Whether an operator has attested that the machine is off. The power state shows an attestation only while no device reports off. */
  isAttested(machine: string): Promise<boolean>;
  isRemoved(machine: string): Promise<boolean>;
  /** Marks the machine as removed, and ends its incident and its quarantine. The next power request ends the mark. Idempotent. */
  record(machine: string, reason: string | undefined): Promise<void>;
}

export function createRemovals(store: EventStore, settings: Settings, now: () => number): Removals {
  return {
    isAttested: async (machine) => (await settings.attestation(machine, now())) !== undefined,
    isRemoved: async (machine) => (await createLedger(store).of(machine)).removed === true,
    async record(machine, reason) {
      const why = reason === undefined ? "removed from the cluster" : `removed from the cluster: ${reason}`;
      await createLedger(store).change(machine, (entry) => {
        const { quarantine: _, ...rest } = entry;
        return entry.want === "off" ? { ...rest, removed: true, why } : entry;
      });
      await createIncidents(store).close(machine, now());
    },
  };
}
