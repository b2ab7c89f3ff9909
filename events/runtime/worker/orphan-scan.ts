import type { Clock } from "../../util/clock.ts";
import type { Input } from "../controller/inputs.ts";

/** Decides when to search the index for runs without a worker. Reads the index only if there may be one. */
export interface OrphanScan {
  /** Requests a search, because a run may have no worker although no lease has ended. */
  request(): void;
  /** Notes that a cancellation, takeover or decision has arrived for a run that this worker does not have. */
  signalled(run: string): void;
  /** Returns the runs that `signalled` has noted, and clears the list. */
  takeSignalled(): readonly string[];
  /** Notes a worker that may have runs. */
  saw(worker: string): void;
  /** Whether to search now: a search was requested, a known worker has died, or the last search was long ago. */
  isDue(living: ReadonlySet<string>): boolean;
  /** The time until a search is due if nothing happens. */
  untilDueMs(): number;
  /** Notifies its one subscriber of `request` and `signalled`. */
  readonly changes: Input;
}

/** The longest time between two searches of the index. */
export const searchEveryMs = 300_000;

export function createOrphanScan(clock: Clock): OrphanScan {
  const seen = new Set<string>();
  const signalled = new Set<string>();
  let asked = true;
  let last = clock.mono();
  let notify: (() => void) | undefined;
  return {
    request() {
      asked = true;
      notify?.();
    },
    signalled(run) {
      signalled.add(run);
      notify?.();
    },
    untilDueMs: () => Math.ceil(last + searchEveryMs - clock.mono()),
    changes(onChange) {
      notify = onChange;
      return () => {
        notify = undefined;
      };
    },
    takeSignalled() {
      if (signalled.size === 0) return [];
      const all = [...signalled];
      signalled.clear();
      return all;
    },
    saw: (worker) => void seen.add(worker),
    isDue(living) {
      for (const worker of seen) {
        if (living.has(worker)) continue;
        seen.delete(worker);
        asked = true;
      }
      if (!asked && clock.mono() - last < searchEveryMs) return false;
      asked = false;
      last = clock.mono();
      return true;
    },
  };
}
