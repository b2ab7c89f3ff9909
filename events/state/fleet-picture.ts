import { type Attention, createAttention } from "../problems/list.ts";
import { type Claims, createClaims } from "../runs/claims.ts";
import { createReservations, type Reservations } from "../runs/reservations.ts";
import { createMirror, type Mirrored } from "../store/mirror.ts";
import type { Bucket, EventStore, KvEntry, Stop } from "../store/store.ts";
import type { Clock } from "../util/clock.ts";
import { createIncidents, type Incidents } from "./incidents.ts";
import { createLedger, type Ledger } from "./ledger.ts";
import { createSettings, type Settings } from "./settings.ts";

/** What the store holds about machines, by subject. */
export interface FleetRecords {
  readonly claims: Claims;
  readonly ledger: Ledger;
  readonly settings: Settings;
  readonly incidents: Incidents;
  readonly reservations: Reservations;
  /** The list of what needs a person. */
  readonly attention: Attention;
}

/** @param keepMs how long uses of budgets are remembered */
export const recordsIn = (store: EventStore, clock: Clock, keepMs: number): FleetRecords => ({
  claims: createClaims(store),
  ledger: createLedger(store),
  settings: createSettings(store, clock),
  incidents: createIncidents(store),
  reservations: createReservations(store, keepMs),
  attention: createAttention(store, clock),
});

/**
 * An in-memory copy of the store's records about the fleet. Lists, previews and counts read this copy, so they stay fast with many
 * machines. Acts always read the store itself.
 */
export interface FleetPicture {
  /** The store, with all keys read from memory as they are now. They cannot be written. */
  read(): Promise<EventStore>;
  /** The records of one bucket by key, as they are now. */
  records<Value>(bucket: Bucket): Promise<ReadonlyMap<string, Mirrored<Value>>>;
  /** Calls `listener` when a record has changed. Returns a function that ends this. */
  onChange(listener: (bucket: Bucket, key: string) => void): () => void;
  stop: Stop;
}

const readOnly = async (bucket: Bucket, key: string): Promise<never> => {
  throw new TypeError(`${bucket}/${key} cannot be written through the picture of the fleet, which is read-only`);
};

const buckets: readonly Bucket[] = ["claims", "ledger", "incidents", "reservations", "runs", "settings", "seen", "attention", "capacity"];
/** `read` leaves these to the store: only `records` copies them. */
const onRequest: readonly Bucket[] = ["arms", "outages"];

export function createFleetPicture(store: EventStore, clock: Clock): FleetPicture {
  const listeners = new Set<Parameters<FleetPicture["onChange"]>[0]>();
  const mirrorOf = (bucket: Bucket) =>
    createMirror<unknown>(store, clock, bucket, (key) => {
      for (const listener of listeners) listener(bucket, key);
    });
  const mirrors = new Map([...buckets, ...onRequest].map((bucket) => [bucket, mirrorOf(bucket)]));
  return {
    async read() {
      const read = await Promise.all(buckets.map(async (bucket) => [bucket, await mirrors.get(bucket)?.read()] as const));
      const known = new Map(read as (readonly [Bucket, ReadonlyMap<string, KvEntry>])[]);
      const { kv } = store;
      return {
        ...store,
        kv: {
          ...kv,
          get: async (bucket, key) => (known.has(bucket) ? known.get(bucket)?.get(key) : kv.get(bucket, key)),
          list: async (bucket, after = 0) =>
            [...(known.get(bucket)?.values() ?? (await kv.list(bucket)))].filter(({ revision }) => revision > after),
          put: readOnly,
          delete: readOnly,
        },
      };
    },
    records: async <Value>(bucket: Bucket) => ((await mirrors.get(bucket)?.read()) ?? new Map()) as ReadonlyMap<string, Mirrored<Value>>,
    onChange(listener) {
      listeners.add(listener);
      return () => void listeners.delete(listener);
    },
    async stop() {
      await Promise.all([...mirrors.values()].map((mirror) => mirror.stop()));
    },
  };
}
