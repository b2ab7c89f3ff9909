import type { Pins } from "#adapters/power/tls.ts";
import { type EventStore, type Json, pinKey } from "#events";

/** Extracts the fingerprints of these machines from settings whose keys were made by `pinKey`. */
export const pinsIn = (settings: ReadonlyMap<string, Json>, machines: readonly string[]): ReadonlyMap<string, string> =>
  new Map(
    machines.flatMap((machine) => {
      const pin = settings.get(pinKey(machine));
      return typeof pin === "string" ? [[machine, pin] as const] : [];
    }),
  );

/** Certificate fingerprints trusted on first use, kept in the event store so that every worker trusts the same. */
export function createPins(store: EventStore): Pins {
  return {
    get: async (machine) => (await store.kv.get("settings", pinKey(machine)))?.value as string | undefined,
    async set(machine, fingerprint) {
      // A refused write means that another worker pinned a fingerprint first. The next comparison uses that one.
      await store.kv.put("settings", pinKey(machine), fingerprint, 0);
    },
  };
}
