import type { EtcdAlarm } from "#adapters/os/port.ts";
import { isSameJson, machineRecord, type RuntimeContext, singleRecord } from "#events";
import type { EtcdState, MemberStatus } from "../rules/etcd.ts";
import type { MaintenanceMark } from "../rules/maintenance.ts";
import type { MemberSeen } from "../rules/quorum-loss.ts";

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

export const etcdRecord = singleRecord<EtcdReading>("seen", "control-plane.etcd", { isHeartbeat: true });
/** An unchanged reading is written this often, so that other instances can tell that it is current. */
const refreshMs = 5 * 60_000;
const staleMs = 8 * 60_000;

/** The last reading of etcd, from the fleet picture; `undefined` if there is none, or it is stale. */
export async function lastEtcdReading({ clock, picture }: Pick<RuntimeContext, "clock" | "picture">): Promise<EtcdReading | undefined> {
  const reading = await etcdRecord.inPicture(picture);
  return reading && Math.abs(clock.now() - reading.at) < staleMs ? reading : undefined;
}

/** Stores a reading, unless an identical recent reading is stored. */
export async function storeEtcdReading({ store }: Pick<RuntimeContext, "store">, reading: Omit<EtcdReading, "lastAlarms">): Promise<void> {
  await etcdRecord.change(store, (stored) => {
    const next = { ...reading, lastAlarms: reading.alarms ?? stored?.lastAlarms ?? [] };
    const isCurrent = stored && Math.abs(next.at - stored.at) < refreshMs && isSameJson(stored, { ...next, at: stored.at });
    return isCurrent ? undefined : next;
  });
}

/** What the Node of a control plane last showed, for use while the API is down. */
export interface LastNode {
  /** The last boot in which the Node was Ready, and when that was first seen, in wall clock milliseconds. */
  readonly bootId: string;
  readonly readyAt: number;
  readonly marks: readonly MaintenanceMark[];
  /** The DaemonSets that were ready on it at the last reading. */
  readonly daemonSets?: readonly string[];
  /** Its pet pods at the last reading. Absent before the first reading, and in the records of 0.6.0. */
  readonly pets?: readonly string[];
}

export const lastNodeRecord = machineRecord<LastNode>("seen", "control-plane-node.");

/** One control plane while the API is down. */
export interface MemberState {
  readonly is: MemberSeen["is"];
  /**
   * A silent machine has been silent for its whole grace period, counted from its last boot too. A responding machine has responded for
   * long enough to join etcd.
   */
  readonly hasLasted: boolean;
  /** Lightsout was not watching when the machine was last healthy. */
  readonly wasUnwatched?: boolean;
  /** Since when its BMC has read Off during this silence, in wall clock milliseconds. */
  readonly offAt?: number | undefined;
  /** Why the machine is not being power-cycled, or which run handles it. */
  readonly note?: string;
  /** The run that is recovering the machine, if that run needs nothing from an operator. */
  readonly recoveredBy?: string | undefined;
  /** The machine has started again, and is in the grace period for that boot. */
  readonly isBooting?: true | undefined;
  /** What must happen before its recovery can begin, if nothing else is in the way. */
  readonly awaits?: "grace" | "approval" | undefined;
  /** The last `quorum-lost` run that was started for this silence, and when. */
  readonly proposal?: { readonly run: string; readonly at: number };
}

/** The control planes during an outage of the API. The record is deleted when the API responds again. */
export interface ApiOutage {
  /** Wall clock milliseconds. */
  readonly since: number;
  /** How many `quorum-lost` events this outage has caused. */
  readonly proposals: number;
  readonly members: Readonly<Record<string, MemberState>>;
}

export const apiOutageRecord = singleRecord<ApiOutage>("seen", "api-outage.now");

/** Whether a worker Node could confirm an outage of the API. Kept only for readiness, and only with `guards.quorumLoss: power-cycle`. */
export const workerWitnessRecord = singleRecord<boolean>("seen", "worker-witness.now");
