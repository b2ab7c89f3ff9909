import { BusyError, type Clock } from "#events";
import type { ApiCall } from "./failures.ts";

/** How long one call waits in all. Some callers have only five seconds, and all of them try again after a `BusyError`. */
const patienceMs = 3000;

/** Sends a request no sooner than the API's last `Retry-After` for it allows. */
export type Throttle = <Answer>(call: ApiCall, send: () => Promise<Answer>) => Promise<Answer>;

/**
 * A short wait happens within the call, and the request is repeated: the API has not begun to process it. During a longer one, the call
 * throws the same `BusyError` again without asking. A request with a gate is never repeated, because its permit is used up.
 */
export function createThrottle(clock: Clock): Throttle {
  const waits = new Map<string, { readonly until: number; readonly error: BusyError }>();
  return async (call, send) => {
    const key = `${call.method} ${call.path}`;
    const latest = clock.mono() + patienceMs;
    for (;;) {
      const wait = waits.get(key);
      if (wait && wait.until > clock.mono()) {
        if (wait.until > latest) throw wait.error;
        await clock.sleep(wait.until - clock.mono(), call.signal).catch(() => Promise.reject(wait.error));
      }
      try {
        return await send();
      } catch (error) {
        if (!(error instanceof BusyError)) throw error;
        for (const [other, { until }] of waits) if (until <= clock.mono()) waits.delete(other);
        waits.set(key, { until: clock.mono() + error.retryAfterMs, error });
        if (call.gate) throw error;
      }
    }
  };
}
