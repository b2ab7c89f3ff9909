import { maxClockSkewMs } from "../runs/runs.ts";
import type { Clock } from "../util/clock.ts";
import { minJumpMs, uptimeOf } from "../util/uptime.ts";

/**
 * A countdown that is stored beside an expiry date, because the wall clock may jump. A restriction, such as a hold, lasts until both have
 * expired. A permission, such as an attestation or an arm, ends with the first of them.
 */
export interface ExpiryTimer {
  /** The uptime at which it expires, for each boot of a host that has seen it. */
  readonly ends: Readonly<Record<string, number>>;
  /** The remaining time when it was last saved. Another boot continues from here. */
  readonly leftMs: number;
}

/** A record as it is stored. Records of earlier releases have no timer. */
export type Timed<Value> = Value & { readonly timer?: ExpiryTimer };

/** A timer that expires in `leftMs` on this host. It keeps what other hosts have recorded in `previous`. */
export function startTimer(clock: Clock, leftMs: number, previous?: ExpiryTimer): ExpiryTimer {
  const { boot, ms } = uptimeOf(clock);
  return { ends: { ...previous?.ends, [boot]: ms + leftMs }, leftMs };
}

/** The remaining time of a timer; 0 if it has expired. */
export function remainingMs({ ends, leftMs }: ExpiryTimer, clock: Clock): number {
  const { boot, ms } = uptimeOf(clock);
  const end = ends[boot];
  return Math.max(0, end === undefined ? leftMs : Math.min(leftMs, end - ms));
}

/** When a restriction ends, on the wall clock as it is set now. */
export function restrictionEnd(until: number, timer: ExpiryTimer | undefined, clock: Clock): number {
  const leftMs = timer ? remainingMs(timer, clock) : 0;
  const end = clock.now() + leftMs;
  return leftMs > 0 && end - until >= minJumpMs ? Math.ceil(end / 1000) * 1000 : until;
}

/** When a permission ends, on the wall clock as it is set now; 0 if its timer has ended it. */
export function permissionEnd(until: number, timer: ExpiryTimer | undefined, clock: Clock): number {
  if (!timer) return until;
  const leftMs = remainingMs(timer, clock);
  const end = clock.now() + leftMs;
  // A host that has booted with its clock in the past cannot know how long it was down.
  const isAgeUnknown = timer.ends[uptimeOf(clock).boot] === undefined && until - end > maxClockSkewMs;
  if (leftMs === 0 || isAgeUnknown) return 0;
  return until - end >= minJumpMs ? Math.floor(end / 1000) * 1000 : until;
}
