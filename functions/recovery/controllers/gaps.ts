import type { Clock } from "#events";

/** On a busy host a timer may fire this late although the process was not stopped, however short the startup delay is. */
const lateMs = 5000;
/**
 * A gap of this length spans several lease renewals. Each renewal shows that the process is running, so a late timer is not mistaken for a
 * gap.
 */
const longGapMs = 60_000;

/** Notices that this process was stopped, or that its clock was changed, for half of the startup delay. */
export interface GapWatch {
  /** The longest pause between two calls of `reset` that does not look like a gap. */
  readonly restMs: number;
  /** Whether a pause since this time on the monotonic clock is a gap. */
  isGapSince(mono: number): boolean;
  /** The kind of gap since the last `reset`; `undefined` if there was none. */
  find(): "stopped" | "clock-changed" | undefined;
  reset(): void;
}

export function createGapWatch(clock: Clock, graceMs: number, tickMs: number): GapWatch {
  const gapMs = Math.max(graceMs / 2, tickMs + lateMs);
  let mono = clock.mono();
  let wall = clock.now();
  return {
    restMs: gapMs >= longGapMs ? gapMs - lateMs : gapMs / 4,
    isGapSince: (since) => clock.mono() - since > gapMs,
    find(): ReturnType<GapWatch["find"]> {
      const passedMs = clock.mono() - mono;
      if (passedMs > gapMs) return "stopped";
      return Math.abs(clock.now() - wall - passedMs) > gapMs ? "clock-changed" : undefined;
    },
    reset(): void {
      mono = clock.mono();
      wall = clock.now();
    },
  };
}
