import type { Clock } from "#events";
import { raceAbort } from "./race-abort.ts";

/**
 * Lets many callers share one reading. A caller never gets a reading that began before its call: all who call during a reading, or less
 * than `spacingMs` after its start, share the next one. A caller's signal ends only its own wait, so `read` needs a timeout of its own.
 */
export function sharedRead<Result>(read: () => Promise<Result>, clock: Clock, spacingMs = 0): (signal?: AbortSignal) => Promise<Result> {
  let last: Promise<unknown> = Promise.resolve();
  let next: Promise<Result> | undefined;
  let began = Number.NEGATIVE_INFINITY;
  const begin = async () => {
    const early = began + spacingMs - clock.mono();
    if (early > 0) await clock.sleep(early);
    began = clock.mono();
    next = undefined;
    return read();
  };
  return (signal) => {
    next ??= last.then(begin);
    last = next.catch(() => undefined);
    return signal ? raceAbort(next, signal) : next;
  };
}
