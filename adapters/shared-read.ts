import { type Clock, raceAbort, shareReadings } from "#events";

/**
 * Like `shareReadings`, but readings begin at least `spacingMs` apart. A caller's signal ends only its own wait, so `read` needs a timeout
 * of its own.
 */
export function sharedRead<Result>(read: () => Promise<Result>, clock: Clock, spacingMs = 0): (signal?: AbortSignal) => Promise<Result> {
  let began = Number.NEGATIVE_INFINITY;
  const next = shareReadings(read, async () => {
    const early = began + spacingMs - clock.mono();
    if (early > 0) await clock.sleep(early);
    began = clock.mono();
  });
  return (signal) => (signal ? raceAbort(next(), signal) : next());
}
