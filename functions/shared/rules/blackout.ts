// Decides whether a site has lost power. Unresponsive BMCs only make a blackout suspected, because a failed network looks the same. BMCs
// that report Off confirm it.
import { minuteMs, type PowerSeen } from "#events";

/** A power failure of the site. Times are wall clock milliseconds. */
export interface Blackout {
  /** When the first of its machines was found off or silent. */
  readonly since: number;
  /** While the blackout is only suspected: since when most machines are no longer off or silent. */
  readonly easedAt?: number;
  /** Absent while the blackout is only suspected. Machines may be booting for `bootMs` after `startedAt`, the last sign of a start. */
  readonly confirmed?: { readonly startedAt: number; readonly bootMs: number };
  /** The run of the last cold start that has worked on this blackout. */
  readonly coldStart?: string;
}

/** A machine whose power can be read. */
export interface Witness {
  readonly power: PowerSeen | undefined;
  /** The machine is meant to be in service, nobody has restricted it, and no run has powered it off. */
  readonly isExpected: boolean;
  /** The machine's Node is Ready. A machine without a Node only has to be on. */
  readonly serves: boolean;
  readonly bootMs: number;
}

/** Machines that fail within this time have failed together. Their batteries may last for different times. */
const togetherMs = 30 * minuteMs;
/** Some BMCs need this much longer than others to start when power returns. */
const bmcStartMs = 10 * minuteMs;
/** Within this time after a BMC first reads Off, all other BMCs have been polled again. */
const confirmMs = 2 * minuteMs;
/** Firmware and a cold start power machines on one after another, with shorter pauses than this. */
const staggerMs = 5 * minuteMs;

/** Why the recovery of a machine in a blackout waits. */
export const blackoutReason = "the site lost power. To start its machines in order: lightsout cold-start";

const timeOf = (iso: string | undefined): number => Date.parse(iso ?? "") || 0;

/** Whether the BMC or the outlets report Off now, and that reading is trusted. */
export const readsOff = (power: PowerSeen | undefined): boolean =>
  power?.state === "off" && !power.silent && !power.unproven && !power.disproved;

/** Whether the machine may have no power: it seems off, or its BMC does not respond. A BMC that rejects the login has power. */
export const seemsDark = ({ silent, state }: PowerSeen): boolean => (silent ? (silent.cause ?? "silence") === "silence" : state === "off");

/** Whether the blackout explains why a machine is not in service: the machine is not known to be on, or may still be booting. */
export function isInBlackout({ confirmed }: Blackout, power: PowerSeen | undefined, now: number): boolean {
  if (!confirmed) return false;
  return !power || seemsDark(power) || Math.abs(now - confirmed.startedAt) < confirmed.bootMs;
}

/** Whether the machine reads Off, and no machine has started for so long that it is not about to start either. */
export const staysOffAfter = ({ confirmed }: Blackout, power: PowerSeen | undefined, now: number): boolean =>
  confirmed !== undefined && readsOff(power) && Math.abs(now - confirmed.startedAt) >= staggerMs;

/** Whether a blackout is suspected, and a machine was found off so recently that the next readings may confirm it. */
export const mayBeConfirmed = (blackout: Blackout | undefined, offAt: number | undefined, now: number): boolean =>
  blackout !== undefined && !blackout.confirmed && Math.abs(now - (offAt ?? now)) < confirmMs;

/** Since when most of the machines have been off or silent, if they all failed within `togetherMs`. */
function darkTogetherSince(witnesses: readonly Witness[]): number | undefined {
  const times = witnesses
    .flatMap(({ isExpected, power, serves }) =>
      isExpected && !serves && power && seemsDark(power) ? timeOf(power.state === "off" ? power.since : power.silent?.since) : [],
    )
    .toSorted((one, other) => one - other);
  // A machine that is meant to be off says nothing about the site's power, unless it runs.
  const voters = witnesses.filter(({ isExpected, power }) => isExpected || (power?.state === "on" && !power.silent));
  const most = Math.max(2, Math.floor(voters.length / 2) + 1);
  return times.find((time, index) => (times[index + most - 1] ?? Number.POSITIVE_INFINITY) - time <= togetherMs);
}

function nextSuspected(before: Blackout | undefined, witnesses: readonly Witness[], now: number): Blackout | undefined {
  const since = darkTogetherSince(witnesses);
  if (since !== undefined) return { since: Math.min(since, before?.since ?? since) };
  if (!before) return undefined;
  const { easedAt = now } = before;
  return Math.abs(now - easedAt) < bmcStartMs ? { since: before.since, easedAt } : undefined;
}

/**
 * The blackout after the latest readings; `undefined` if there is none, or it is over.
 *
 * @param hasTriedAll whether a cold start has run to its end
 */
export function nextBlackout(
  before: Blackout | undefined,
  witnesses: readonly Witness[],
  now: number,
  hasTriedAll = false,
): Blackout | undefined {
  const expected = witnesses.filter(({ isExpected }) => isExpected);
  if (!before?.confirmed) {
    const suspected = nextSuspected(before, witnesses, now);
    if (!suspected) return undefined;
    const { since } = suspected;
    const off = expected.filter(({ power, serves }) => !serves && readsOff(power) && timeOf(power?.since) >= since);
    const bootMs = expected.reduce((longest, one) => Math.max(longest, one.bootMs), 0);
    return off.length < 2 ? suspected : { since, confirmed: { startedAt: now, bootMs } };
  }
  const { bootMs } = before.confirmed;
  const startOf = ({ power }: Witness): number => (power?.state === "on" ? Math.min(now, timeOf(power.since)) : 0);
  const startedAt = expected.reduce((last, one) => Math.max(last, startOf(one)), before.confirmed.startedAt);
  const mayBoot = Math.abs(now - startedAt) < bootMs;
  // If a cold start has brought the site back, a machine that is still off has a fault of its own.
  const explainsOff = !hasTriedAll || !expected.some(({ serves }) => serves);
  const lasts = expected.some(({ power, serves }) => (readsOff(power) ? explainsOff : mayBoot && !serves));
  return lasts ? { ...before, confirmed: { startedAt, bootMs } } : undefined;
}
