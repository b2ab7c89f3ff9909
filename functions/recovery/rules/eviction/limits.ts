// How soon and how often pods are evicted from a silent machine.
import type { NodeView } from "#adapters/cluster/port.ts";
import type { Machine } from "#adapters/inventory/port.ts";
import { dayMs, milliseconds } from "#events";
import { lateMs, renewalMs } from "../../../shared/rules/recovery/evidence.ts";

export interface PastEviction {
  /** Milliseconds since the epoch. */
  readonly at: number;
  /** The last renewal of the lease before the silence. */
  readonly lease: string;
  /** When the silence began, and the evicted workloads as `namespace/Kind/name`. Versions before 0.8.0 stored neither. */
  readonly failedAt?: number;
  readonly workloads?: readonly string[];
}

/** The limit on early evictions per machine in 24 hours. Without it, a flapping link would move pods forever. */
export const maxPerDay = 3;

/** Whether a machine with these past evictions has reached the daily limit. */
export const hasReachedLimit = (evictions: readonly PastEviction[], now: number): boolean =>
  evictions.filter(({ at }) => now - at < dayMs).length >= maxPerDay;

/**
 * How long a machine must be silent before its pods are evicted; `undefined` if it has no `evictAfter`. The time has a lower bound:
 * machines that fail together have renewed their leases at different times, so a mass failure becomes visible only one renewal period after
 * the first lease is late.
 */
export const evictAfterMs = ({ evictAfter }: Machine, node: NodeView | undefined): number | undefined =>
  evictAfter === undefined ? undefined : Math.max(milliseconds(evictAfter), lateMs(node) + renewalMs(node));
