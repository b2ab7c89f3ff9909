import { minuteMs } from "#events";

/** A run of `make-room` that has not helped its pending pod, or not yet. It is stored with the demand of that pod's workload. */
export type MoveAttempt = {
  readonly run: string;
  /** Milliseconds since the epoch. */
  readonly at: number;
  readonly pod: string;
  readonly machine: string;
  readonly evicts: readonly string[];
  /** Set before the first eviction is sent. */
  readonly hasEvicted?: boolean;
  /** The workloads whose pods the cluster has refused to evict. */
  readonly protects?: readonly string[];
  /** Why the attempt has failed. Absent while its run is open, and if that run was ended from outside. */
  readonly why?: string;
};

/** Limits the size of a demand's record. */
export const maxAttempts = 20;

/**
 * Whether an attempt that evicted nothing is too recent to be tried again. The pause is as long as the workload had waited by then, so it
 * doubles, because each attempt may wake a machine.
 */
export const isPaused = ({ at }: MoveAttempt, waitingSince: number, now: number): boolean =>
  now - at < Math.min(360 * minuteMs, Math.max(10 * minuteMs, at - waitingSince));
