import { randomUUID } from "node:crypto";
import type { Clock } from "../util/clock.ts";
import type { Json } from "../util/json.ts";
import { noteInstanceLoss, thisInstance } from "./instances.ts";
import { createRecords } from "./records.ts";
import type { EventStore } from "./store.ts";

/** How long a lease lasts without renewal, and how often a live worker renews it. */
export interface LeaseTimes {
  /** Default 15 s. */
  readonly ttlMs: number;
  /** Default 4 s. */
  readonly heartbeatMs: number;
  /** Returns a new name for a worker. Default: a random one. */
  readonly newName?: () => string;
}

export const leaseTimes: LeaseTimes = { ttlMs: 15_000, heartbeatMs: 4000 };

/** Which machines a worker knows. Its lease shows this to the others. */
export interface KnownMachines {
  /** The same for workers that would watch the same machines. */
  readonly digest: string;
  readonly count: number;
  readonly host: string;
  /** The worker's process on that host. */
  readonly pid?: number;
}

/** A worker's lease in the store, which shows that the worker is alive. */
export interface Lease {
  readonly worker: string;
  /** Stops renewing the lease and deletes it, so that other workers need not wait until it expires. */
  end(): Promise<void>;
}

/**
 * Takes a lease and keeps renewing it. `onLost` is called once if another worker removes the lease: other workers may then take over every
 * run of this one. If the store does not answer, the lease is not lost. The worker continues, and the journals decide who owns its runs.
 */
export async function holdLease(
  store: EventStore,
  clock: Clock,
  times: LeaseTimes,
  onLost: () => void,
  machines?: KnownMachines,
): Promise<Lease> {
  const about = machines && { machines: { ...machines } };
  const worker = times.newName?.() ?? randomUUID();
  const valueAt = (beat: number): Json => ({ beat, instance: { ...thisInstance(store, clock, worker) }, ...about });
  const stop = new AbortController();
  let revision = await store.kv.put("leases", worker, valueAt(0), 0);
  const renewing = (async () => {
    for (let beat = 1; !stop.signal.aborted; beat += 1) {
      await clock.sleep(times.heartbeatMs, stop.signal).catch(() => undefined);
      if (stop.signal.aborted) return;
      try {
        const next = await store.kv.put("leases", worker, valueAt(beat), revision ?? 0);
        if (next !== undefined) revision = next;
        else {
          const now = await store.kv.get("leases", worker);
          if (!now) return onLost();
          revision = now.revision;
        }
      } catch {
        // The store is unreachable. The next renewal tries again.
      }
    }
  })();
  return {
    worker,
    async end() {
      stop.abort();
      await renewing;
      const now = await store.kv.get("leases", worker).catch(() => undefined);
      if (now) await store.kv.delete("leases", worker, now.revision).catch(() => false);
    },
  };
}

/**
 * Judges other workers' leases only by this worker's monotonic clock, so that neither clocks that differ by minutes nor a suspended process
 * make a live worker look dead. A lease has expired if a fresh read still shows the revision that was first seen at least one `ttlMs` ago,
 * and the lease was checked without a gap since then. An expired lease is deleted at exactly that revision: a worker that has renewed it in
 * the meantime keeps it, and a worker that was only suspended notices the loss at its next renewal.
 */
export function createLeaseWatch(store: EventStore, clock: Clock, times: LeaseTimes): { expired(worker: string): Promise<boolean> } {
  const seen = new Map<string, { revision: number; at: number; looked: number }>();
  return {
    async expired(worker) {
      // Taken before the read, so that a process that is suspended in between does not mistake an old response for a fresh one.
      const asked = clock.mono();
      const now = await store.kv.get("leases", worker);
      if (!now) return true;
      const before = seen.get(worker);
      // If this worker or the store was away, a renewal may have been missed. The time then starts again.
      const watched = before?.revision === now.revision && asked - before.looked <= 2 * times.heartbeatMs;
      const at = watched ? before.at : clock.mono();
      seen.set(worker, { revision: now.revision, at, looked: clock.mono() });
      if (asked - at < times.ttlMs) return false;
      // A full store is reported by its own check, and must not prevent the takeover of the dead worker's runs.
      await noteInstanceLoss(store, clock, { worker, revision: now.revision }, times.ttlMs).catch(() => undefined);
      return store.kv.delete("leases", worker, now.revision);
    },
  };
}

/** The live workers, and those that died a moment ago. */
export const workersOf = async ({ kv }: Pick<EventStore, "kv">): Promise<string[]> => (await kv.list("leases")).map(({ key }) => key);

/** Which of the workers does the work that needs only one: the one whose lease comes first by name. */
export const leaderOf = (workers: readonly string[]): string | undefined => workers.toSorted()[0];

/** The live workers, each with the machines that it knows. The lease of an older Lightsout does not name them. */
export async function machinesOfWorkers({ kv }: Pick<EventStore, "kv">): Promise<ReadonlyMap<string, KnownMachines | undefined>> {
  const leases = await createRecords<{ readonly machines?: KnownMachines }>(kv, "leases").all();
  return new Map(leases.map(({ key, value }) => [key, value.machines]));
}

/** One worker's part of the machines. */
export interface Share {
  /** All live workers. */
  readonly workers: readonly string[];
  /** Whether this worker watches the machine. Without a lease it watches none. */
  isMine(machine: string): boolean;
  /** Whether all workers know the same machines. Only then has a machine that this worker does not know left the site. */
  readonly isAgreed: boolean;
}

/**
 * A worker shares its machines only with workers that know the same ones. So while their configurations differ, some machines are watched
 * twice, but none is left to a worker that does not know it.
 */
export async function shareOf(worker: string, store: Pick<EventStore, "kv">): Promise<Share> {
  const known = await machinesOfWorkers(store);
  const workers = [...known.keys()];
  const peers = workers.filter((other) => known.get(other)?.digest === known.get(worker)?.digest);
  return { workers, isMine: (machine) => watcherOf(machine, peers) === worker, isAgreed: peers.length === workers.length };
}

/**
 * Which of the workers watches a machine: the one with the highest hash of both names. So the workers share the machines evenly without
 * talking to each other, and when one of them comes or goes, only its own machines move.
 */
export function watcherOf(machine: string, workers: readonly string[]): string | undefined {
  if (workers.length === 1) return workers[0];
  let [best, highest]: [string | undefined, number] = [undefined, -1];
  for (const worker of workers) {
    const hash = hashOf(`${worker} ${machine}`);
    if (hash > highest) [best, highest] = [worker, hash];
  }
  return best;
}

/** FNV-1a with 32 bits, mixed once more because its high bits depend little on the last characters. */
function hashOf(text: string): number {
  let hash = 0x811c9dc5;
  for (let at = 0; at < text.length; at += 1) hash = Math.imul(hash ^ text.charCodeAt(at), 0x01000193);
  hash = Math.imul(hash ^ (hash >>> 15), 0x2c1b3c6d);
  return (hash ^ (hash >>> 13)) >>> 0;
}

/** Removes every lease. Only for a store that no other process can have open, because then every worker that held a lease is dead. */
export async function clearLeases(store: EventStore): Promise<void> {
  for (const lease of await store.kv.list("leases")) await store.kv.delete("leases", lease.key, lease.revision);
}
