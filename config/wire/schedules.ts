import {
  type Clock,
  type Controller,
  driftCheckRequested,
  etcdSnapshotRequested,
  type FunctionSpec,
  hourMs,
  type Round,
  stableId,
  type Worker,
} from "#events";
import type { NextTick } from "#functions/operator/functions.ts";
import { readCron } from "../schema/cron.ts";
import type { Config } from "../schema/schema.ts";

/** An event that is published on a schedule. */
interface Schedule {
  /** Part of the event ids, so that all workers publish the same event. */
  readonly name: string;
  readonly cron: string;
  readonly type: string;
  /** Default: the time of the tick, as `at`. */
  readonly data?: object;
  /** The event is a site's own. */
  readonly isOwn?: true;
  readonly timezone?: string | undefined;
  /** Default `recentMs`. */
  readonly catchUpMs?: number;
}

/**
 * If no worker ran when an event was due, it is published later, but only within this time. If several were missed, only the last one is
 * published.
 */
const recentMs = 12 * hourMs;
/** The longest sleep, because the wall clock may jump meanwhile. */
const maxSleepMs = 60_000;

/** The schedules of a configuration. */
export const schedulesOf = ({ drift, snapshots }: Pick<Config, "drift" | "snapshots">): readonly Schedule[] => [
  ...(snapshots?.schedule === undefined
    ? []
    : [{ name: "etcd-snapshot", cron: snapshots.schedule, type: etcdSnapshotRequested.type, data: { reason: "on schedule" } }]),
  ...(drift.schedule === undefined ? [] : [{ name: "drift-check", cron: drift.schedule, type: driftCheckRequested.type, data: {} }]),
];

/** The schedules of a site's functions. Several functions may share one. */
export const functionSchedules = (functions: readonly FunctionSpec[]): readonly Schedule[] =>
  [...new Set(functions.map(({ on }) => on))].flatMap(({ schedule, type }) =>
    schedule ? [{ ...schedule, name: `function/${type}`, type, isOwn: true as const }] : [],
  );

/** @param timezone that of the site, for a schedule without one */
export const nextTickIn =
  (timezone: string): NextTick =>
  ({ on: { schedule } }, now) =>
    schedule && readCron(schedule.cron, schedule.timezone ?? timezone)?.next(now);

/**
 * Publishes each schedule's event when it is due. Each due time leads to only one event, however many workers publish it and however often
 * they restart.
 */
export function schedulesController(options: {
  schedules: readonly Schedule[];
  timezone: string;
  site: string;
  accept: Worker["accept"];
  clock: Clock;
}): Controller {
  const { accept, clock, site, timezone } = options;
  const schedules = options.schedules.map((schedule) => ({ ...schedule, times: readCron(schedule.cron, schedule.timezone ?? timezone) }));
  const published = new Map<string, number>();
  const reconcile = async ({ each }: Round): Promise<number> => {
    const now = clock.now();
    await each(schedules, schedules.length, async ({ catchUpMs = recentMs, data, isOwn, name, times, type }) => {
      const due = times?.last(now);
      if (due === undefined || due <= Math.max(published.get(name) ?? 0, now - catchUpMs)) return;
      const id = stableId("schedule", name, due);
      const event = { id, type, data: data ?? { at: new Date(due).toISOString() }, ...(!isOwn && { lsowner: "lightsout" as const }) };
      // The origin is `operator` because a person wrote the schedule.
      await accept({ ...event, origin: "operator", source: `lightsout/${site}/schedule` });
      published.set(name, due);
    });
    return Math.min(now + maxSleepMs, ...schedules.flatMap(({ times }) => times?.next(now) ?? [])) - now;
  };
  return { name: "schedules", task: "start scheduled work", runsOn: "all", everyMs: maxSleepMs, reconcile };
}
