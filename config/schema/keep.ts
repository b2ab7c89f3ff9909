import type { z } from "zod";
import { like, Refused, section, value } from "#adapters/values.ts";
import { type Duration, durationSpelling, milliseconds, readDuration } from "#events";

/** A duration, or `forever`. */
export type Kept = Duration | "forever";

const longest = "3650d";

const kept = (least: Duration) =>
  value(
    'a duration such as "365d", or forever',
    (given): Kept | Refused => {
      if (given === "forever") return given;
      const time = readDuration(given);
      if (!time) return new Refused("is neither a duration nor forever", 'Write it like "365d", or write forever');
      const fits = milliseconds(time) >= milliseconds(least) && milliseconds(time) <= milliseconds(longest);
      return fits ? time : new Refused("is out of range", `Use a duration from ${least} to ${longest}, or forever`);
    },
    { anyOf: [like(durationSpelling, "365d"), { enum: ["forever"] }] },
  );

/** `keep`: how long the store keeps its history. */
export const keep = section({
  // Runs that wait for days read their events again.
  audit: kept("7d").optional().describe("Retention of the audit log, which includes every event: at least 7d, or forever; default 30d."),
  deadLetters: kept("1d")
    .optional()
    .describe("Retention of all dead letters: at least 1d, or forever; default: the newest 10,000 for 90d."),
});

export type KeepConfig = z.output<typeof keep>;

/** Milliseconds; `Infinity` for `forever`. */
export const keptMs = (time: Kept): number => (time === "forever" ? Number.POSITIVE_INFINITY : milliseconds(time));
