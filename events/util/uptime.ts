import { randomUUID } from "node:crypto";
import type { Clock } from "./clock.ts";

/** A reading of a host's monotonic clock. Unlike `Clock.mono`, it can be stored, and compared after a restart of Lightsout. */
export interface Uptime {
  /** Only readings of the same boot can be compared. */
  readonly boot: string;
  readonly ms: number;
}

/** The two clocks are not read at the same instant, so a smaller difference between them is not a jump. */
export const minJumpMs = 2000;

/** A clock that does not know its host's boot can only be compared with itself. */
const privateBoots = new WeakMap<Clock, string>();

/** Reads the monotonic clock of the host. */
export function uptimeOf(clock: Clock): Uptime {
  if (clock.boot) return { boot: clock.boot.id, ms: Math.round(clock.boot.offsetMs + clock.mono()) };
  const boot = privateBoots.get(clock) ?? randomUUID().slice(0, 8);
  privateBoots.set(clock, boot);
  return { boot, ms: Math.round(clock.mono()) };
}

/** A moment on both clocks. Records of earlier releases have only the wall clock. */
export interface Dated {
  readonly at: number;
  readonly uptime?: Uptime;
}

function jumpBetween(from: Dated, to: Dated): number {
  if (!from.uptime || from.uptime.boot !== to.uptime?.boot) return 0;
  const jumpMs = to.at - from.at - (to.uptime.ms - from.uptime.ms);
  return Math.abs(jumpMs) < minJumpMs ? 0 : jumpMs;
}

/** The present moment. */
export const momentOf = (clock: Clock): Dated => ({ at: clock.now(), uptime: uptimeOf(clock) });

/** How far the wall clock was set forward since a moment: negative if it was set back, and 0 if the moment is of another boot. */
export const jumpSince = (from: Dated, clock: Clock): number => jumpBetween(from, momentOf(clock));

/** The milliseconds between two moments, without the jumps of the wall clock. */
export const elapsedBetween = (from: Dated, to: Dated): number => to.at - from.at - jumpBetween(from, to);

/** The milliseconds since a moment, without the jumps of the wall clock. */
export const elapsedSince = (from: Dated, clock: Clock): number => clock.now() - from.at - jumpSince(from, clock);
