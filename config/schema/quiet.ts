import { minuteMs } from "#events";

const days = ["mon", "tue", "wed", "thu", "fri", "sat", "sun"];
const day = 24 * 60;
const week = 7 * day;

/** Quiet hours in minutes of local time: they begin at `from` in each day or week (`every`), counted from Monday 00:00. */
export interface QuietHours {
  readonly from: number;
  readonly length: number;
  readonly every: number;
}

function readTime(text: string): { readonly at: number; readonly every: number } | undefined {
  const [, name, hours, minutes] = /^(?:([a-z]{3}) )?(\d{1,2}):([0-5]\d)$/.exec(text.trim().toLowerCase()) ?? [];
  const at = Number(hours) * 60 + Number(minutes);
  if (!(at <= day)) return undefined;
  if (name === undefined) return { at, every: day };
  return days.includes(name) ? { at: days.indexOf(name) * day + at, every: week } : undefined;
}

/** Parses `22:00-07:00` or `Fri 12:00-Mon 09:00`. Returns `undefined` for anything else. */
export function readQuiet(text: string): QuietHours | undefined {
  const [from, to, ...more] = text.split("-", 3).map(readTime);
  if (!from || !to || more.length > 0 || from.every !== to.every) return undefined;
  const { at, every } = from;
  return { from: at, length: (to.at - at + every) % every || every, every };
}

/** How many minutes are left of the longest quiet period that includes this minute of the week; 0 if there is none. */
const leftAt = (quiet: readonly QuietHours[], minute: number): number =>
  Math.max(0, ...quiet.map(({ every, from, length }) => length - ((minute - from + every) % every)));

/** Whether no minute of the week is outside the quiet hours. */
export const isAlwaysQuiet = (quiet: readonly QuietHours[]): boolean =>
  Array.from({ length: week }).every((_, minute) => leftAt(quiet, minute) > 0);

/** Returns `Policy.quietUntil` for quiet hours that do not fill the whole week. They are in the local time of `timeZone`. */
export function createQuietUntil(quiet: readonly QuietHours[], timeZone: string): (now: number) => number | undefined {
  if (quiet.length === 0) return () => undefined;
  const local = new Intl.DateTimeFormat("en-US", { timeZone, weekday: "short", hour: "2-digit", minute: "2-digit", hourCycle: "h23" });
  const leftFrom = (minute: number) => {
    const parts = local.formatToParts(minute * minuteMs);
    const part = (type: string) => parts.find((one) => one.type === type)?.value.toLowerCase() ?? "";
    return leftAt(quiet, days.indexOf(part("weekday")) * day + Number(part("hour")) * 60 + Number(part("minute")));
  };
  return (now) => {
    const first = Math.floor(now / minuteMs);
    let minute = first;
    // Summer time may begin or end at any half hour, so the local time is read again there.
    for (let left = leftFrom(minute); left > 0; left = leftFrom(minute)) minute += Math.min(left, 30 - (minute % 30));
    return minute === first ? undefined : minute * minuteMs;
  };
}
