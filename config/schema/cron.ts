import { Cron } from "croner";

/** The times that a cron expression describes. All times are milliseconds since the epoch. */
export interface Times {
  /** The first time after `after`. `undefined` if there is none. */
  next(after: number): number | undefined;
  /** The last time up to and including `until`. */
  last(until: number): number | undefined;
}

/**
 * Parses a cron expression: five fields (minute, hour, day, month, weekday) or `@hourly`, `@daily`, `@weekly`, `@monthly`, in an IANA time
 * zone. Returns `undefined` if the expression is invalid or describes a day that never comes.
 */
export function readCron(expression: string, timezone: string): Times | undefined {
  // Croner would also accept a date, or more fields.
  if (!/^(@(hourly|daily|weekly|monthly)|\S+( +\S+){4})$/.test(expression)) return undefined;
  try {
    const cron = new Cron(expression, { mode: "5-part", timezone });
    // Croner excludes the given time itself, so `last` adds a millisecond.
    const times: Times = {
      next: (after) => cron.nextRun(new Date(after))?.getTime(),
      last: (until) => cron.previousRuns(1, new Date(until + 1))[0]?.getTime(),
    };
    return times.next(Date.now()) === undefined ? undefined : times;
  } catch {
    return undefined;
  }
}

/** Whether this is the name of a time zone. */
export function isTimezone(name: string): boolean {
  try {
    new Intl.DateTimeFormat("en", { timeZone: name });
    return true;
  } catch {
    return false;
  }
}
