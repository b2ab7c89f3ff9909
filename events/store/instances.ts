// Remembers how many instances ran when one of them died. They are counted, not named, because a replaced container has a new name.
// Only an expired lease is a death: an instance that stops in order deletes its own lease.
import type { Clock } from "../util/clock.ts";
import { createRecords } from "./records.ts";
import type { EventStore } from "./store.ts";
import { singleRecord } from "./typed-records.ts";

/** The process that holds a lease. It takes a new lease at every reload, and has two for a while. */
interface Instance {
  readonly id: string;
  readonly uptimeMs: number;
}

/** The leases of older versions have no `instance`, and are not counted. */
interface LeaseValue {
  readonly instance?: Instance;
  readonly machines?: { readonly host: string };
}

/** The last state of a lease that has expired. */
interface ExpiredLease {
  readonly worker: string;
  readonly revision: number;
}

/** The newest death that no other instance has made up for. */
interface InstanceLoss extends ExpiredLease {
  readonly host?: string;
  readonly at: number;
  /** How many instances ran before. */
  readonly expected: number;
}

export const instanceLossRecord = singleRecord<InstanceLoss>("seen", "instances.loss");

/** A younger process does not count, so that a crash loop is neither many instances nor the return of one. */
const minUptimeMs = 60_000;
/** A rolling update starts the new instance first, and may kill the old one this much later. */
const overlapMs = 5 * 60_000;

/** A process opens its store once, and keeps it across reloads. */
const starts = new WeakMap<EventStore, { readonly id: string; readonly at: number }>();

/** Describes this process for its lease. Its id is the name of its first worker. */
export function thisInstance(store: EventStore, clock: Clock, worker: string): Instance {
  const start = starts.get(store) ?? { id: worker, at: clock.mono() };
  starts.set(store, start);
  return { id: start.id, uptimeMs: Math.round(clock.mono() - start.at) };
}

const countInstances = (leases: readonly { readonly value: LeaseValue }[], uptimeMs: number): number =>
  new Set(leases.flatMap(({ value: { instance } }) => (instance && instance.uptimeMs >= uptimeMs ? instance.id : []))).size;

/** Records a death. Call it before the lease is deleted, so that a crash in between loses nothing. */
export async function noteInstanceLoss(store: EventStore, clock: Clock, expired: ExpiredLease, ttlMs: number): Promise<void> {
  const leases = await createRecords<LeaseValue>(store.kv, "leases").all();
  const { instance, machines } = leases.find(({ key }) => key === expired.worker)?.value ?? {};
  if (!instance || instance.uptimeMs < minUptimeMs) return;
  // A much younger instance is the dead one's replacement. Even one that started after the death has run for `ttlMs` by now.
  const expected = countInstances(leases, Math.max(2 * ttlMs, Math.min(overlapMs, instance.uptimeMs / 2)));
  if (expected < 2) return;
  await instanceLossRecord.change(store, (before) => ({
    ...expired,
    ...(machines && { host: machines.host }),
    at: clock.now(),
    expected: Math.max(expected, before?.expected ?? 0),
  }));
}

/** Counts the running instances, including the caller. The expired lease is left out, because it may not be deleted yet. */
export async function runningInstances({ kv }: Pick<EventStore, "kv">, expired: ExpiredLease): Promise<number> {
  const leases = await createRecords<LeaseValue>(kv, "leases").all();
  const live = leases.filter(({ key, revision }) => key !== expired.worker || revision !== expired.revision);
  return Math.max(1, countInstances(live, minUptimeMs));
}
