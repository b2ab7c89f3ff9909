// What one Lightsout instance has itself seen of a silent machine. All times are on the monotonic clock.
import type { SignOfLife } from "#adapters/os/port.ts";
import { type Activity, type BootSignalKind, type BootSignals, noMains, type PowerStatus } from "#adapters/power/port.ts";
import { type EarlyVerdict, hasMoved, maxGapMs } from "./evidence.ts";

/** What may end a machine's grace period early. It is decided when the lease becomes late. */
export interface Suspicion {
  readonly renewedAt: number;
  /** The machine's calibrated boot signal, and its value while the machine was healthy. */
  readonly boot: { readonly kind: BootSignalKind; readonly baseline: BootSignals } | undefined;
  /** How long the BMC must read Off to end the grace period. Absent if Off does not end it. */
  readonly offForMs?: number | undefined;
  /** The earliest time for a forced power-off. Absent if the machine must get its whole grace period. */
  readonly cutAt?: number | undefined;
  readonly cutRestarting?: boolean | undefined;
}

/** The BMC's answers in one reading. A value that was not asked for, or that is optional and has failed, is absent. */
export interface BmcReading {
  readonly status: PowerStatus;
  readonly activity?: Activity | undefined;
  readonly lastReset?: string | undefined;
  readonly signals?: BootSignals | undefined;
  /** When the signals were read. Default: at the end of the reading. */
  readonly signalsAt?: number;
  /** The longest time without an answer since the last complete reading. The time that an answer takes does not count. */
  readonly gapMs: number;
}

/** One reading of a silent machine. */
export interface Reading {
  readonly endedAt: number;
  readonly signs?: readonly SignOfLife[] | undefined;
  /** A string says why the BMC did not answer. */
  readonly bmc: BmcReading | string;
}

/** The sum of the readings. It is plain data, so that it can outlast a reload. */
export interface Sightings {
  /** When this instance began to watch the machine. */
  readonly since: number;
  readonly suspicion?: Suspicion | undefined;
  readonly last?: Reading;
  readonly signs?: readonly SignOfLife[];
  readonly activity?: Activity | undefined;
  readonly lastReset?: string | undefined;
  /** Once the boot signal is `unknown`, it stays so, and cannot shorten the grace period. */
  readonly signalIs: "unmoved" | "moved" | "unknown";
  readonly signalReadAt: number;
  readonly hasRestarted?: boolean;
  readonly hasUpdate?: boolean;
  readonly offSince?: number | undefined;
  /** The last sign of life since the last lease. */
  readonly aliveAt?: number;
  readonly longestSilenceMs: number;
}

/** A BMC that was silent for this long may have lost power with its machine, and may then report a stale reset time or boot signal. */
const longGapMs = 60_000;

/** The sightings before the first reading. */
export function firstSightings(now: number, suspicion?: Suspicion): Sightings {
  const since = suspicion?.renewedAt ?? now;
  return { since, suspicion, signalIs: suspicion?.boot ? "unmoved" : "unknown", signalReadAt: since, longestSilenceMs: 0 };
}

const isSilence = (signs: readonly SignOfLife[] = []): boolean =>
  signs.length > 0 && !signs.some(({ answered, refused }) => answered || refused);

/** The longest time for which the machine has shown no sign of life. */
export const longestSilenceMs = (seen: Sightings, now: number): number =>
  Math.max(seen.longestSilenceMs, now - (seen.aliveAt ?? seen.since));

/** Adds a reading. A reading that the BMC has missed changes no evidence: the next answer shows whether the gap matters. */
export function nextSightings(before: Sightings, reading: Reading): Sightings {
  const { bmc, endedAt, signs } = reading;
  const seen: Sightings = {
    ...before,
    last: reading,
    ...(signs && { signs }),
    ...(signs && !isSilence(signs) && { aliveAt: endedAt, longestSilenceMs: longestSilenceMs(before, endedAt) }),
  };
  if (typeof bmc === "string") return seen;
  const { activity = before.activity, gapMs, lastReset = before.lastReset, status } = bmc;
  const isOffByBmc = status.state === "off" && !status.attested && status.raw !== noMains;
  const wasOffSince = gapMs <= maxGapMs ? before.offSince : undefined;
  return {
    ...seen,
    ...nextSignal(before, bmc, bmc.signalsAt ?? endedAt),
    activity,
    lastReset,
    hasUpdate: before.hasUpdate || activity?.firmwareUpdate || activity?.stagedUpdate !== undefined,
    offSince: isOffByBmc ? (wasOffSince ?? endedAt) : undefined,
  };
}

function nextSignal(before: Sightings, { activity, gapMs, signals, status }: BmcReading, now: number): Partial<Sightings> {
  const boot = before.suspicion?.boot;
  if (!boot || before.signalIs === "unknown") return { signalIs: "unknown" };
  const moved = signals && hasMoved(boot.kind, boot.baseline, signals);
  const hasRestarted = before.hasRestarted === true || moved === true;
  // Only a `stage` returns to its old value after a restart, so only that kind must be read often.
  const hasGap = gapMs >= longGapMs || (boot.kind === "stage" && now - before.signalReadAt > maxGapMs);
  const isInDoubt = hasGap || status.state !== "on" || activity?.updatesUnknown || (signals && moved === undefined);
  if (isInDoubt) return { hasRestarted, signalIs: "unknown" };
  return signals ? { hasRestarted, signalIs: hasRestarted ? "moved" : "unmoved", signalReadAt: now } : {};
}

/** Whether these values of the boot signals prove that the machine has not restarted since it was healthy. */
export function provesNoRestart({ signalIs, suspicion }: Sightings, signals: BootSignals | undefined): boolean {
  const boot = suspicion?.boot;
  return signalIs === "unmoved" && boot?.kind !== "stage" && (boot && signals && hasMoved(boot.kind, boot.baseline, signals)) === false;
}

/** Whether a reading shows that the machine has not started while its BMC was silent. */
export function isGapHarmless(before: Sightings, { gapMs, lastReset, signals }: BmcReading): boolean {
  return gapMs < longGapMs && (provesNoRestart(before, signals) || (lastReset !== undefined && lastReset === before.lastReset));
}

/** The verdict that will end the grace period early if nothing changes, and when it is due. */
export function expectedVerdict(seen: Sightings): { readonly verdict: EarlyVerdict; readonly at: number } | undefined {
  const { cutAt, cutRestarting, offForMs } = seen.suspicion ?? {};
  if (seen.hasUpdate) return undefined;
  if (seen.offSince !== undefined) return offForMs === undefined ? undefined : { verdict: "off", at: seen.offSince + offForMs };
  // A machine that has answered since its last lease may be shutting down gracefully, or be in a kexec.
  if (cutAt === undefined || seen.signalIs === "unknown" || seen.aliveAt !== undefined) return undefined;
  if (seen.signalIs === "unmoved") return { verdict: "hung", at: cutAt };
  return cutRestarting ? { verdict: "restarting", at: cutAt } : undefined;
}

/** The expected verdict, if it is due and the last reading supports it. */
export function earlyVerdict(seen: Sightings, now: number): EarlyVerdict | undefined {
  const { last } = seen;
  const expected = expectedVerdict(seen);
  if (!expected || !last || typeof last.bmc === "string" || !isSilence(seen.signs)) return undefined;
  const isDue = expected.verdict === "off" ? last.endedAt >= expected.at : now >= expected.at && last.bmc.signals !== undefined;
  return isDue ? expected.verdict : undefined;
}
