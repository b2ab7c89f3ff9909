import { type EventStore, humanDuration, singleRecord } from "#events";

/** A kubelet renews its lease every 10 s, so a shorter silence shows nothing. */
export const leastGraceMs = 15_000;

/** The warning about a `grace` that is too short to work; `undefined` if it works. */
export const shortGrace = (graceMs: number): { readonly seen: string; readonly todo: string } | undefined =>
  graceMs >= leastGraceMs
    ? undefined
    : {
        seen: `grace is ${humanDuration(graceMs)}, less than a kubelet needs to renew its lease, so Lightsout uses ${humanDuration(leastGraceMs)}`,
        todo: `Set grace: ${leastGraceMs / 1000}s or more, or remove it`,
      };

/** A time in which no Node counts as lost, in milliseconds since the epoch. */
export interface Grace {
  readonly since: number;
  readonly until: number;
}

const graceRecord = singleRecord<Grace>("seen", "grace.now");

/** Records the newest startup delay of any Lightsout instance. The record is only used for display. */
export async function noteGrace(store: Pick<EventStore, "kv">, grace: Grace): Promise<void> {
  await graceRecord.change(store, () => grace);
}

export const readGrace = (store: Pick<EventStore, "kv">): Promise<Grace | undefined> => graceRecord.get(store);
