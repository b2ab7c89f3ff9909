import {
  type Clock,
  driftCheckRequested,
  etcdSnapshotRequested,
  explain,
  type RuntimeLog,
  type Stop,
  stableId,
  type Worker,
} from "#events";
import { readCron } from "../schema/cron.ts";
import type { Config } from "../schema/schema.ts";

/** An event that is published on a schedule. */
interface Schedule {
  /** Part of the event ids, so that all workers publish the same event. */
  readonly name: string;
  readonly cron: string;
  readonly type: string;
  readonly data: object;
}

/**
 * If no worker ran when an event was due, it is published later, but only within this time. If several were missed, only the last one is
 * published.
 */
const recentMs = 12 * 3_600_000;
/** The longest sleep, because the wall clock may jump meanwhile. */
const maxSleepMs = 60_000;

/** The schedules of a configuration. */
export const schedulesOf = ({ drift, snapshots }: Pick<Config, "drift" | "snapshots">): readonly Schedule[] => [
  ...(snapshots?.schedule === undefined
    ? []
    : [{ name: "etcd-snapshot", cron: snapshots.schedule, type: etcdSnapshotRequested.type, data: { reason: "on schedule" } }]),
  ...(drift.schedule === undefined ? [] : [{ name: "drift-check", cron: drift.schedule, type: driftCheckRequested.type, data: {} }]),
];

/**
 * Publishes each schedule's event when it is due. Each due time leads to only one event, however many workers publish it and however often
 * they restart.
 */
export function startSchedules(options: {
  schedules: readonly Schedule[];
  timezone: string;
  site: string;
  accept: Worker["accept"];
  clock: Clock;
  log: Pick<RuntimeLog, "note">;
}): Stop {
  const { accept, clock, log, schedules, site, timezone } = options;
  const stop = new AbortController();

  const follow = async ({ name, cron, type, data }: Schedule) => {
    const times = readCron(cron, timezone);
    let published = Number.NEGATIVE_INFINITY;
    while (times && !stop.signal.aborted) {
      const now = clock.now();
      const due = times.last(now) ?? published;
      if (due > published && due > now - recentMs) {
        const id = stableId("schedule", name, due);
        // The origin is `operator` because a person wrote the schedule.
        await accept({ type, lsowner: "lightsout", data, origin: "operator", source: `lightsout/${site}/schedule`, id }).then(
          () => {
            published = due;
          },
          (error) => log.note("warn", `${name}, due at ${new Date(due).toISOString()}, could not be started yet: ${explain(error)}`),
        );
      }
      await clock.sleep(Math.min((times.next(now) ?? now + maxSleepMs) - now, maxSleepMs), stop.signal).catch(() => undefined);
    }
  };
  const following = schedules.map(follow);
  return async () => {
    stop.abort();
    await Promise.all(following);
  };
}
