import type { EventStore } from "../store/store.ts";
import { machineRecord, singleRecord } from "../store/typed-records.ts";
import type { Clock } from "../util/clock.ts";
import { minuteMs } from "../util/duration.ts";

/** A period in which the machines were watched, without a gap of more than 15 minutes. */
export interface Watch {
  readonly number: number;
  /** When the watch began, and when a worker last confirmed it. Wall clock milliseconds. */
  readonly since: number;
  readonly at: number;
  /** When the previous watch was last confirmed. */
  readonly before?: number;
}

/** Stores which machines were healthy, so that a machine that dies while Lightsout restarts is recovered too. */
export interface SeenHealthy {
  /** Confirms that a worker watches the machines, and returns the current watch. After a gap of 15 minutes, a new watch begins. */
  watch(): Promise<Watch>;
  /** Ends the current watch as a gap does, because what was seen lately is lost. */
  interrupt(): Promise<void>;
  /** The last watch in which each machine was seen healthy. */
  all(): Promise<Map<string, number>>;
  note(machine: string, watch: number): Promise<void>;
}

/** After this time without a watcher, nobody knows why a machine went off. */
const gapMs = 15 * minuteMs;

const watchRecord = singleRecord<Watch>("seen", "watch.cluster", { isHeartbeat: true });
export const healthyRecord = machineRecord<{ readonly watch: number }>("seen", "healthy.");

const following = (last: Watch, now: number): Watch => ({ number: last.number + 1, since: now, at: now, before: last.at });

/** Writes only changes, and confirms the watch at most once a minute. */
export function createSeenHealthy(store: EventStore, clock: Clock): SeenHealthy {
  return {
    async watch() {
      const now = clock.now();
      const next = (last: Watch | undefined): Watch | undefined => {
        if (!last) return { number: 1, since: now, at: now };
        if (now - last.at > gapMs) return following(last, now);
        return now - last.at < minuteMs ? undefined : { ...last, at: now };
      };
      return (await watchRecord.change(store, next)) ?? { number: 1, since: now, at: now };
    },
    async interrupt() {
      await watchRecord.change(store, (last) => last && following(last, clock.now()));
    },
    all: async () => new Map((await healthyRecord.list(store)).map(({ machine, value }) => [machine, value.watch])),
    async note(machine, watch) {
      await healthyRecord.change(store, machine, (now) => (now?.watch === watch ? undefined : { watch }));
    },
  };
}
