import { z } from "zod";
import { like, Refused, value } from "#adapters/values.ts";
import { isTimezone, readCron } from "./cron.ts";
import { isAlwaysQuiet, readQuiet } from "./quiet.ts";

/** A schedule as a cron expression. */
export const cron = value(
  'a cron expression such as "0 3 * * *"',
  (given) =>
    // Whether an expression is valid does not depend on the time zone.
    readCron(given, "UTC")
      ? given
      : new Refused("is not a cron expression", 'Write minute, hour, day, month and weekday, such as "0 */6 * * *", or @daily'),
  like(/^(@(hourly|daily|weekly|monthly)|\S+( +\S+){4})$/, "0 */6 * * *", "@daily"),
);

/** The time zone of schedules. */
export const timezone = value("a time zone such as Europe/Berlin", (given) =>
  isTimezone(given) ? given : new Refused("is not a time zone", "Write it like Europe/Berlin, or UTC"),
);

const form = "a time span such as 22:00-07:00 or Fri 12:00-Mon 09:00";
const written = { type: "string", examples: ["22:00-07:00", "Fri 12:00-Mon 09:00"] };
const spans = z.array(value(form, (given) => readQuiet(given) ?? new Refused("is not a time span", `Write ${form}`), written));

/** Quiet hours: one time span, or a list of them. */
export const quiet = z
  .unknown()
  .transform((input): unknown[] => (Array.isArray(input) ? input : [input]))
  .pipe(spans)
  .transform((hours, context) => {
    if (!isAlwaysQuiet(hours)) return hours;
    const message = "Quiet hours cover the whole week, so no drill or upgrade could start";
    context.addIssue({ code: "custom", message, params: { fix: "Leave part of the week outside quiet hours" }, input: undefined });
    return z.NEVER;
  })
  .meta({ anyOf: [written, { type: "array", items: written }] });
