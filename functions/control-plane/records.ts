import type { EtcdAlarm } from "#adapters/os/port.ts";
import { isSameJson, type RuntimeContext, singleRecord } from "#events";
import type { EtcdState, MemberStatus } from "../rules/etcd.ts";

/** What the control planes last reported about etcd. */
export interface EtcdReading extends EtcdState {
  /** Milliseconds since the epoch. */
  readonly at: number;
  readonly statuses: readonly (MemberStatus & { readonly machine: string })[];
  /** The control planes that did not report the status of their member. */
  readonly failures: readonly { readonly machine: string; readonly error: string }[];
  /** The alarms when they could last be read. A failed reading does not end an alarm. */
  readonly lastAlarms: readonly EtcdAlarm[];
}

const etcdRecord = singleRecord<EtcdReading>("seen", "control-plane.etcd", { isHeartbeat: true });
/** An unchanged reading is written this often, so that other instances can tell that it is current. */
const refreshMs = 5 * 60_000;
const staleMs = 8 * 60_000;

/** The last reading of etcd, from the fleet picture; `undefined` if there is none, or it is stale. */
export async function lastEtcdReading({ clock, picture }: Pick<RuntimeContext, "clock" | "picture">): Promise<EtcdReading | undefined> {
  const reading = await etcdRecord.inPicture(picture);
  return reading && Math.abs(clock.now() - reading.at) < staleMs ? reading : undefined;
}

/** Stores a reading, unless a recent one says the same. */
export async function storeEtcdReading({ store }: Pick<RuntimeContext, "store">, reading: Omit<EtcdReading, "lastAlarms">): Promise<void> {
  await etcdRecord.change(store, (stored) => {
    const next = { ...reading, lastAlarms: reading.alarms ?? stored?.lastAlarms ?? [] };
    const isCurrent = stored && Math.abs(next.at - stored.at) < refreshMs && isSameJson(stored, { ...next, at: stored.at });
    return isCurrent ? undefined : next;
  });
}
