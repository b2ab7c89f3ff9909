// How soon and how often pods are evicted from a silent machine.
import type { NodeView } from "#adapters/cluster/port.ts";
import type { Machine } from "#adapters/inventory/port.ts";
import { dayMs, milliseconds } from "#events";
import { lateMs, renewalMs } from "../../recovery/rules/evidence.ts";

export interface PastEviction {
  /** Milliseconds since the epoch. */
  readonly at: number;
  /** The last renewal of the lease before the silence. */
  readonly lease: string;
}

/** A link that flaps would otherwise move pods for ever. */
export const maxPerDay = 3;

/** Whether these evictions leave no room for another. */
export const hasReachedLimit = (evictions: readonly PastEviction[], now: number): boolean =>
  evictions.filter(({ at }) => now - at < dayMs).length >= maxPerDay;

/**
 * How long a machine must be silent; `undefined` if it has no `evictAfter`. Machines that fail together have renewed their leases at
 * different times, so a mass failure only shows one renewal period after the first lease is late.
 */
export const evictAfterMs = ({ evictAfter }: Machine, node: NodeView | undefined): number | undefined =>
  evictAfter === undefined ? undefined : Math.max(milliseconds(evictAfter), lateMs(node) + renewalMs(node));
