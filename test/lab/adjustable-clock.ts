import type { Clock } from "#events";

/** A clock whose speed can be changed, so that a lab passes long waits quickly. */
export interface AdjustableClock extends Clock {
  /** Runs so many times as fast as its base from now on, also for sleeps that have begun. */
  speed(factor: number): void;
}

/** Creates a clock that starts `factor` times as fast as `base`. */
export function adjustableClock(base: Clock, factor: number): AdjustableClock {
  const wall = base.now();
  let since = { base: base.mono(), own: 0, factor };
  const mono = () => since.own + (base.mono() - since.base) * since.factor;
  const sleeping = new Set<() => void>();
  return {
    now: () => wall + mono(),
    mono,
    speed(factor) {
      since = { own: mono(), base: base.mono(), factor };
      for (const interrupt of sleeping) interrupt();
    },
    async sleep(ms, signal) {
      const due = mono() + ms;
      signal?.throwIfAborted();
      do {
        const interrupted = new AbortController();
        const interrupt = () => interrupted.abort("interrupted");
        sleeping.add(interrupt);
        signal?.addEventListener("abort", interrupt);
        await base.sleep(Math.max(0, due - mono()) / since.factor, interrupted.signal).catch(() => undefined);
        sleeping.delete(interrupt);
        signal?.removeEventListener("abort", interrupt);
        signal?.throwIfAborted();
      } while (mono() < due);
    },
  };
}
