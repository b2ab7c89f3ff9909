import type { PowerSeen } from "../observed/power.ts";
import { type Life, type LifeReading, nextLife } from "../observed/start-signs.ts";
import type { Obligation, RunStatus } from "../runs/journal.ts";
import type { ActVerb } from "../runs/permit.ts";
import type { Switched } from "../runs/power-latest.ts";
import type { Answered } from "../runs/restarts.ts";
import { createRecords, type Records } from "../store/records.ts";
import { type EventStore, encodeToken } from "../store/store.ts";
import type { Dated } from "../util/uptime.ts";

/** A machine's desired power, and what earlier runs have left on the machine. */
export interface LedgerEntry extends DesiredPower {
  readonly machine: string;
  /** Set while the machine must be left alone, until a person releases it. */
  readonly quarantine?: {
    readonly reason: string;
    readonly run: string;
    readonly since: string;
    readonly after?: QuarantineCause;
    /** The run has waited in vain for a boot. A person's hard order passes the quarantine, and ends it if the machine returns. */
    readonly notBooted?: true;
    /** The machine is up, but has failed its proof. `lightsout check` passes the quarantine, and ends it if all is well. */
    readonly failedCheck?: true;
    /** The run left the Node cordoned, and someone else has removed that cordon. */
    readonly lostCordon?: true;
  };
  /**
   * Set for a control plane that was off when etcd was restored from this snapshot. It may have the data from before, and two such machines
   * would start a second cluster. So it is kept off until it is reinstalled, or a person has started it and it is a member of etcd.
   */
  readonly oldEtcd?: { readonly snapshot: string };
  /** The run that cut the mains of the machine while its BMC was silent, and when. Removed if that run sees the BMC answer. */
  readonly revival?: { readonly run: string; readonly at: string };
  /** The run that claimed the machine last, until it has recorded its marks. No other run may record any, so a delayed worker cannot. */
  readonly turn?: string;
  /** The marks that a run left, for the next run on the machine. `before` are the runs from which it had inherited marks. */
  readonly left?: { readonly run: string; readonly obligations: readonly Obligation[]; readonly before?: readonly string[] };
  /**
   * The run that last restarted the machine. `position` is the event position when the restart was observed. `ended` is the position when
   * the run ended.
   */
  readonly anew?: { readonly run: string; readonly function: string; readonly position: number; readonly ended?: number };
  /** The last restart by each of the site's functions, by function. */
  readonly answered?: Readonly<Record<string, Answered>>;
  /** How the last run that switched it has left its power. */
  readonly switched?: Switched;
  /** The run that last left the machine switched off: the event position and the time when that was observed, and how the run ended. */
  readonly cut?: {
    readonly run: string;
    readonly function: string;
    readonly position: number;
    /** ISO 8601. */
    readonly at: string;
    readonly ended: RunStatus;
    /** Set once the machine has been on again, whoever started it. Earlier releases did not write this. */
    readonly over?: true;
  };
  /** The run that requested the power-off `event`, and then did not finish. It counts only while that request is the desired power. */
  readonly leftOff?: { readonly run: string; readonly function: string; readonly event: string };
  /** What was read of the machine during its last loss, and when it last started. */
  readonly life?: Life;
  /** An act with an unknown outcome. The next run on the machine waits `settleMs` before it does anything, an urgent order `inFlightMs`. */
  readonly unsettled?: { readonly run: string; readonly verb: ActVerb; readonly settleMs: number; readonly inFlightMs?: number };
}

/** `guard`: a guard has asked for it. `os-restart`: the run last told the operating system to go down, and has not touched the power. */
export type QuarantineCause = "guard" | "os-restart";

/** One ledger, read and written by recovery, scaling and upgrades alike. */
export interface Ledger {
  of(machine: string): Promise<LedgerEntry>;
  all(): Promise<LedgerEntry[]>;
  /** Replaces the entry by the result of `change`. Writes nothing if `change` returns the same object. */
  change(machine: string, change: (now: LedgerEntry) => LedgerEntry): Promise<LedgerEntry>;
}

/** Why a machine with `oldEtcd` is kept off. */
export const oldEtcdText = ({ snapshot }: NonNullable<LedgerEntry["oldEtcd"]>): string =>
  `it was off during the restore of ${snapshot}, and its etcd data could start a second cluster`;

/** Whether a run has ended after it may have wiped the machine, and before it had installed a system. */
export const isLeftHalfInstalled = ({ left }: LedgerEntry): boolean =>
  left?.obligations.some(({ kind }) => kind === "half-installed") ?? false;

/** The last revival, if the BMC has not answered since. A BMC that answers again is asked for its identity, which sets `bmc.at`. */
export const failedRevival = (entry: LedgerEntry | undefined, seen: PowerSeen | undefined): LedgerEntry["revival"] =>
  entry?.revival && entry.revival.at > (seen?.bmc?.at ?? "") ? entry.revival : undefined;

/** Power is read every few minutes, so it can take this long until a power-off by a run is seen. */
const seenLateMs = 10 * 60_000;

/** The last power-off by a run, unless the machine has been on since. Only such a power-off can explain why the machine is off. */
export const standingCut = ({ anew, cut }: LedgerEntry): LedgerEntry["cut"] =>
  cut && !cut.over && cut.position >= (anew?.position ?? -1) ? cut : undefined;

/** Records that the machine has been on since its last power-off by a run, unless that came after the event position `seenAt`. */
export function endCut(entry: LedgerEntry, seenAt = Number.POSITIVE_INFINITY): LedgerEntry {
  const cut = standingCut(entry);
  return cut && cut.position <= seenAt ? { ...entry, cut: { ...cut, over: true } } : entry;
}

/** The run that switched the machine off, if the machine was seen to go off at about the time of that run's power-off, and not on since. */
export function switchedOffBy(entry: LedgerEntry, offSinceMs: number): LedgerEntry["cut"] {
  const cut = standingCut(entry);
  return cut && Math.abs(offSinceMs - Date.parse(cut.at)) < seenLateMs ? cut : undefined;
}

/** The run that has left the machine off although nobody chose that. Any later request about its power is a decision. */
export const standingLeftOff = ({ event, leftOff, want }: LedgerEntry): LedgerEntry["leftOff"] =>
  want === "off" && leftOff?.event === event ? leftOff : undefined;

/** Applies a reading of a lost machine. Returns the same entry if the reading shows nothing new. */
export function withLife(entry: LedgerEntry, reading: LifeReading, now: Dated): LedgerEntry {
  const life = nextLife(entry.life, reading, now);
  return life === entry.life ? entry : { ...entry, life };
}

export function createLedger(store: EventStore): Ledger {
  const records: Records<LedgerEntry> = createRecords(store.kv, "ledger");
  return {
    of: async (machine) => (await records.get(encodeToken(machine)))?.value ?? { machine },
    all: async () => (await records.all()).map((record) => record.value),
    async change(machine, change) {
      const next = (now: LedgerEntry = { machine }) => {
        const then = change(now);
        return then === now ? undefined : then;
      };
      return (await records.change(encodeToken(machine), next)) ?? { machine };
    },
  };
}

/** Whether a machine is meant to be on or off, and who ordered that. */
export interface DesiredPower {
  /** Absent if nobody has ordered either. */
  readonly want?: "on" | "off";
  /** Set with `want: "off"` if the machine only sleeps, so that whoever needs it may wake it. It stays set until a wake is proven. */
  readonly asleep?: true;
  /** Set with `want: "off"` if the machine is off because of a battery: the desired power that counts again when it is back. */
  readonly shed?: DesiredPower;
  /** Set with `want: "off"` once `lightsout remove` has deleted its Node. */
  readonly removed?: true;
  readonly why?: string;
  readonly by?: string;
  readonly since?: string;
  /** The event that set it. */
  readonly event?: string;
  /** The type of that event. Only 0.6.0 reads it, after a rollback. */
  readonly type?: string;
  /** Why the order was carried out only in part. Removed by a new order, or by a run that brings the machine into the desired state. */
  readonly partly?: string;
  /** Set if a run emitted the order. Absent if a person gave it. */
  readonly emitted?: true;
  /** The previous desired power. It is kept while the run of `event` is in progress, and restored if that run ends without having acted. */
  readonly before?: DesiredPower;
}

/** Whether a person's command keeps functions from setting the opposite power state. A command to be on does so only until its run ends. */
export const isStandingOrder = ({ before, emitted, want }: DesiredPower): boolean =>
  want !== undefined && !emitted && (want === "off" || before !== undefined);

/** The code of the verdict that refuses a function because of a standing order. Its reason needs no introduction. */
export const standingOrderCode = "standing-order";

/**
 * Sets the desired power. With `revocable`, the previous value is kept for `revertDesired`. Setting the same event twice has no further
 * effect. An order that a run emits never replaces a standing order, nor takes the place of a person who wants the same.
 */
export function setDesired(entry: LedgerEntry, next: DesiredPower & { readonly event: string }, revocable: boolean): LedgerEntry {
  const [rest, now] = split(entry);
  if (next.emitted && (isStandingOrder(now) || (now.want === next.want && !now.emitted))) return entry;
  return { ...rest, ...next, ...(revocable ? { before: without(now, next.event, now.before ?? {}) } : {}) };
}

/** Whether the machine sleeps, or slept when an order to switch it on was given whose run has not ended. */
export const isAsleep = (power: DesiredPower | undefined): boolean => power?.asleep ?? (power?.want === "on" && isAsleep(power.before));

/** Replaces the desired power, whoever set it. */
export const replaceDesired = (entry: LedgerEntry, next: DesiredPower): LedgerEntry => ({ ...split(entry)[0], ...next });

/**
 * Changes *asleep* to *on*, also in the previous value that a revocable order keeps. Any other desired power stays.
 *
 * @param sleep changes it only if this run has set it
 */
export function endAsleep(entry: LedgerEntry, about: Pick<DesiredPower, "why" | "by" | "since" | "event">, sleep?: string): LedgerEntry {
  const ended = (power: DesiredPower): DesiredPower => {
    if (power.asleep && (sleep === undefined || power.event === sleep)) return { want: "on", emitted: true, ...about };
    const before = power.before && ended(power.before);
    return before && before !== power.before ? { ...power, before } : power;
  };
  const [rest, now] = split(entry);
  const next = ended(now);
  return next === now ? entry : { ...rest, ...next };
}

/** Reverts what the event has set: restores the previous value, unless a later event has set another one. */
export function revertDesired(entry: LedgerEntry, event: string): LedgerEntry {
  const [rest, now] = split(entry);
  return { ...rest, ...without(now, event, now.before) };
}

/** Keeps what the event has set, and drops the previous value. */
export function confirmDesired(entry: LedgerEntry, event: string): LedgerEntry {
  const [rest, now] = split(entry);
  return { ...rest, ...confirmed(now, event) };
}

/**
 * Records that a machine is off because of a battery, whoever wanted it on. Only a person's order replaces this. A machine that is meant to
 * be off stays as it is.
 *
 * @param offBy the person whose power-off was interrupted. The machine then stays off in their name
 */
export function setShed(entry: LedgerEntry, about: { readonly why: string; readonly since: string }, offBy?: string): LedgerEntry {
  const [rest, { before: _, ...shed }] = split(entry);
  if (shed.want === "off") return entry;
  return { ...rest, want: "off", ...about, ...(offBy === undefined ? { by: "the UPS", shed } : { by: offBy }) };
}

/** Restores the desired power that a machine had before it was shed. */
export const endShed = (entry: LedgerEntry): LedgerEntry => (entry.shed ? replaceDesired(entry, entry.shed) : entry);

/** Whether what the event has set can still be reverted. */
export const isRevocable = (power: DesiredPower, event: string): boolean =>
  power.before !== undefined && (power.event === event || isRevocable(power.before, event));

function split(entry: LedgerEntry): [Omit<LedgerEntry, keyof DesiredPower>, DesiredPower] {
  const { want, asleep, shed, removed, why, by, since, event, type, partly, emitted, before, ...rest } = entry;
  const power = { want, asleep, shed, removed, why, by, since, event, type, partly, emitted, before };
  return [rest, Object.fromEntries(Object.entries(power).filter(([, value]) => value !== undefined))];
}

function without(power: DesiredPower, event: string, instead: DesiredPower | undefined): DesiredPower {
  if (power.event === event && instead) return instead;
  return power.before ? { ...power, before: without(power.before, event, power.before.before) } : power;
}

function confirmed({ before, ...power }: DesiredPower, event: string): DesiredPower {
  return before === undefined || power.event === event ? power : { ...power, before: confirmed(before, event) };
}
