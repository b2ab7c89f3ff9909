import type { Clock } from "./clock.ts";
import { createRecords } from "./records.ts";
import { decodeToken, type EventStore, encodeToken } from "./store.ts";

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

const minuteMs = 60_000;
/** After this time without a watcher, nobody knows why a machine went off. */
const gapMs = 15 * minuteMs;

const watchKey = "watch.cluster";

const following = (last: Watch, now: number): Watch => ({ number: last.number + 1, since: now, at: now, before: last.at });

/** Writes only changes, and confirms the watch at most once a minute. */
export function createSeenHealthy(store: EventStore, clock: Clock): SeenHealthy {
  const watches = createRecords<Watch>(store.kv, "seen");
  const machines = createRecords<{ readonly watch: number }>(store.kv, "seen");
  // Encoded machine names contain no dots, so keys with this prefix cannot collide with them.
  const prefix = "healthy.";
  return {
    async watch() {
      const now = clock.now();
      const next = (last: Watch | undefined): Watch | undefined => {
        if (!last) return { number: 1, since: now, at: now };
        if (now - last.at > gapMs) return following(last, now);
        return now - last.at < minuteMs ? undefined : { ...last, at: now };
      };
      return (await watches.change(watchKey, next)) ?? { number: 1, since: now, at: now };
    },
    async interrupt() {
      await watches.change(watchKey, (last) => last && following(last, clock.now()));
    },
    async all() {
      const mine = (await machines.all()).filter(({ key }) => key.startsWith(prefix));
      return new Map(mine.map(({ key, value }) => [decodeToken(key.slice(prefix.length)), value.watch]));
    },
    async note(machine, watch) {
      await machines.change(`${prefix}${encodeToken(machine)}`, (now) => (now?.watch === watch ? undefined : { watch }));
    },
  };
}
