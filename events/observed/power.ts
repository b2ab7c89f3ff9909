import { type EventStore, encodeToken } from "../store/store.ts";
import { machineRecord, singleRecord } from "../store/typed-records.ts";
import type { PowerFailure } from "./power-failure.ts";

/** The identity that the BMC reports, including placeholders. The identity guard evaluates them. */
export interface BmcIdentity {
  /** The BMC's uuid in every plausible byte order, lower case with dashes; the likeliest first. */
  readonly uuids: readonly string[];
  /** The serial that the operating system reports, as far as the BMC knows it. */
  readonly serial?: string;
  /** Further serials of this machine alone, such as that of its board. */
  readonly otherSerials?: readonly string[];
  /** Serials that other machines report too, such as that of a blade with several nodes. They identify nothing. */
  readonly sharedSerials?: readonly string[];
  readonly manufacturer?: string;
  readonly model?: string;
  /** Firmware version of the BMC. */
  readonly firmware?: string;
  /** What the configuration tells a device that cannot identify its machine to switch: a MAC address, a port of a KVM switch. */
  readonly configured?: string;
}

/** The hypervisor that carries a VM. */
export interface VmHost {
  /** Tells the host from all others of the site. Its name does not, because hosts outside a cluster are often all called `pve`. */
  readonly id: string;
  readonly name: string;
  /** Only for a host that is in no cluster: the `bmc.address` at which it answers. */
  readonly address?: string;
}

/** A host's name, with its address if other hosts may have the same name. */
export const hostLabel = ({ address, name }: VmHost): string => (address === undefined ? name : `${name}@${address}`);

export interface SeenHost extends VmHost {
  /** When the VM was first seen there, ISO 8601. */
  readonly since: string;
  /** The host's name in the inventory, if it is declared. */
  readonly machine?: string;
}

/** What any worker last saw of a machine through its BMC. Kept in the bucket `seen`, and written when it changes. */
export interface PowerSeen {
  readonly machine: string;
  /** Absent if the BMC has never reported a state. */
  readonly state?: "on" | "off";
  /** The state as the BMC reported it. */
  readonly raw?: string;
  /** With `off`: the machine only seems off, and may hang. */
  readonly unproven?: true;
  /** When this state was first seen, ISO 8601. */
  readonly since?: string;
  /** The previous state; absent if this is the first one that was seen. */
  readonly was?: "on" | "off";
  /** No event has reported the change yet. The worker that finds this emits one. */
  readonly untold?: true;
  /** Set while the BMC cannot be read: since when, and the current cause. */
  readonly silent?: PowerFailure & { readonly since: string };
  /** The last silence that lasted for `longSilenceMs` (ISO 8601). */
  readonly longSilence?: { readonly since: string; readonly endedAt: string };
  /** The host on which a VM was last seen. The VM may have moved, so this never justifies a fence. */
  readonly host?: SeenHost;
  /** The last silence of a VM's host: the host's id, when it was noticed, and when the VM could be read again (ISO 8601). */
  readonly hostOutage?: { readonly id: string; readonly since?: string; readonly endedAt: string };
  /** Set from a false Off until the BMC has followed the machine through a power cycle, or has passed a drill. */
  readonly disproved?: Disproof;
  /** Set while the BMC reports its power state, but not its identity. `bmc` is then an older reading. */
  readonly identityError?: string;
  /**
   * The identity that the BMC reports, and its capabilities. Read rarely, because it takes many requests. `at` is ISO 8601, and `from`
   * stands for the BMC that was configured then.
   */
  readonly bmc?: { readonly at: string; readonly from?: string; readonly identity: BmcIdentity; readonly can: readonly string[] };
}

/** If a BMC or an outlet is silent for this long, somebody may have begun to repair its machine. */
export const longSilenceMs = 30 * 60_000;

/** What to store when a device answers again. */
export const endOfSilence = ({ silent }: Partial<PowerSeen> = {}, now: number): Pick<PowerSeen, "longSilence"> =>
  silent && now - Date.parse(silent.since) >= longSilenceMs
    ? { longSilence: { since: silent.since, endedAt: new Date(now).toISOString() } }
    : {};

/** The last host of a VM for which nothing answers. A host that answers with an error is running. */
export const silentHostOf = (seen: PowerSeen | undefined): SeenHost | undefined =>
  seen?.silent && !seen.silent.cause ? seen.host : undefined;

/** What is known about a BMC that has reported Off while its machine ran. */
export interface Disproof {
  /** The machine has outlived a fence, so the BMC may also pretend to cut the power. */
  readonly isOutlived?: true;
  /** Since when the BMC has read On again (ISO 8601), and in which boot. */
  readonly readsOn?: { readonly at: string; readonly bootId: string };
}

/**
 * Whether an Off of this BMC proves nothing. One that reads On again is believed when it follows a forced power-off, but not yet when it
 * reports Off by itself.
 */
export const isDistrusted = (seen: PowerSeen | undefined, wasFoundOff = false): boolean =>
  seen?.disproved !== undefined && (wasFoundOff || seen.disproved.isOutlived === true || !seen.disproved.readsOn);

export const powerRecord = machineRecord<PowerSeen>("seen", "power.");
export const powerKey = powerRecord.key;
export const isPowerKey = powerRecord.isKey;

/** The newest alerts of a machine, oldest first. Kept in the bucket `seen`. */
export interface BmcAlerts {
  readonly machine: string;
  readonly alerts: readonly BmcAlert[];
}

export interface BmcAlert {
  readonly severity: "warning" | "critical";
  readonly message: string;
  readonly code?: string | undefined;
  /** When Lightsout received it, in milliseconds since the epoch. */
  readonly at: number;
}

export const alertsRecord = machineRecord<BmcAlerts>("seen", "bmc-alerts.");
/** The key of the warnings and critical events that a machine's BMC has sent. */
export const alertsKey = alertsRecord.key;

/** Records that the BMC has reported Off while its machine ran. */
export async function noteDisproved(store: Pick<EventStore, "kv">, machine: string, isOutlived = false): Promise<void> {
  await powerRecord.change(store, machine, (seen = { machine }) => ({
    ...seen,
    disproved: isOutlived || seen.disproved?.isOutlived ? { isOutlived: true } : {},
  }));
}

/** Records that a run has read the machine as off. Otherwise nobody would notice a start that comes before the watcher's next reading. */
export async function noteSeenOff(store: Pick<EventStore, "kv">, machine: string, since: string): Promise<void> {
  await powerRecord.change(store, machine, (seen) =>
    seen?.state === "on" ? { ...seen, state: "off", raw: "Off", since, was: "on", untold: true } : undefined,
  );
}

/**
 * Since when the machine is off according to its BMC; `undefined` if the BMC reports another state or does not respond. Unless `isProven`,
 * the machine only seems off, and may hang.
 */
export async function offSince(
  store: Pick<EventStore, "kv">,
  machine: string,
): Promise<{ readonly at: number; readonly isProven: boolean } | undefined> {
  const seen = await powerRecord.get(store, machine);
  return seen?.state === "off" && seen.silent === undefined ? { at: Date.parse(seen.since ?? ""), isProven: !seen.unproven } : undefined;
}

/** For this long, the renewal of a Node's lease shows that its machine is on. By default, a kubelet renews it every 10 seconds. */
export const freshLeaseMs = 15_000;

type Rounds = Readonly<Record<string, string>>;
const roundsRecord = singleRecord<Rounds>("seen", "power-rounds.now", { isHeartbeat: true });
/** Stands for the time of a worker that has not ended its first round. It sorts before every time. */
const never = "";
const oldestOf = (rounds: Rounds = {}): string | undefined => Object.values(rounds).toSorted()[0];

/**
 * Records that a worker has checked the power of all its machines since `began` (ISO 8601), each by its BMC or by a fresh lease. That shows
 * how old the records are, although they are written only when they change. An idle instance also finds a failing disk by this write.
 *
 * @param workers the workers that shared the machines in this round; what others have recorded is removed
 */
export async function notePowerRound(
  store: Pick<EventStore, "kv">,
  worker: string,
  began: string,
  workers: readonly string[],
): Promise<void> {
  await roundsRecord.change(store, (now = {}) => {
    // When a worker has come or gone, the others have machines that they may not have read yet. So they all get the oldest time.
    const isSame = Object.keys(now).length === workers.length && workers.every((other) => other in now);
    const oldest = oldestOf(now) ?? never;
    return { ...Object.fromEntries(workers.map((other) => [other, (isSame && now[other]) || oldest])), [worker]: began };
  });
}

/** The power of every machine has been checked after this time; ISO 8601. `undefined` until each has been read once. */
export async function powerReadSince(store: Pick<EventStore, "kv">): Promise<string | undefined> {
  return oldestOf(await roundsRecord.get(store)) || undefined;
}

/** Whether ten rounds of readings are missing since `readAt`, the result of `powerReadSince`. */
export const isPowerStale = (readAt: string | undefined, now: number): boolean =>
  readAt !== undefined && now - Date.parse(readAt) > 10 * 60_000;

/** What a machine draws, in watts, as its BMC reports it. Kept in the bucket `capacity`. What is unknown is absent, never 0. */
export interface Watts {
  /** The last reading. Small changes are not written. */
  readonly now?: number;
  /** Its peak draw while it was on. */
  readonly most?: number;
  /** What it draws while it is off. */
  readonly standby?: number;
}

/** The key of a machine's `Watts`. */
export const wattsKey = (machine: string): string => `watts.${encodeToken(machine)}`;

/** Whether a machine can draw this much. BMCs report 0, 32767 or 65535 when they have no value. */
export const isPossibleDraw = (watts: number | undefined): watts is number => watts !== undefined && watts > 0 && watts < 30_000;
