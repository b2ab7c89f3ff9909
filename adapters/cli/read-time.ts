import { dayMs, readDuration } from "#plain";
import { Failure } from "./failure.ts";

const pattern = /^(?:(\d{4}-\d\d-\d\d)[T ])?(\d\d?):(\d\d)(:\d\d)?(?:\.\d+)?(Z|[+-](?:[01]\d|2[0-3]):[0-5]\d)?$/;

// A "wall" time is what a local clock shows, counted as if that were UTC.
const offsetAt = (at: number): number => -new Date(at).getTimezoneOffset() * 60_000;
const wallText = (wall: number): string => new Date(wall).toISOString().slice(0, 19);

/** The moments at which local clocks show this time: none if daylight saving skips it, two if it repeats it. */
const momentsOf = (wall: number): number[] =>
  [...new Set([wall - dayMs, wall + dayMs].map((near) => wall - offsetAt(near)))].filter((at) => at + offsetAt(at) === wall);

function offsetText(at: number): string {
  const offset = offsetAt(at);
  return `${offset < 0 ? "-" : "+"}${wallText(Math.abs(offset)).slice(11, 16)}`;
}

/**
 * Reads a time of day as the next such local time, or a date with a time: local, unless it has an offset. Returns ISO 8601.
 *
 * @param now by the server's clock
 */
export function readTime(given: string, now: number): string {
  const [, date, hours = "", minutes, seconds = ":00", offset] = pattern.exec(given.trim()) ?? [];
  const localNow = now + offsetAt(now);
  const written = `${date ?? wallText(localNow).slice(0, 10)}T${hours.padStart(2, "0")}:${minutes}${seconds}`;
  const first = Date.parse(`${written}Z`);
  // Date.parse takes February 30 for a day in March.
  if (Number.isNaN(first) || wallText(first) !== written || (offset && !date)) {
    throw new Failure("usage", `"${given}" is not a time`, {
      hint: 'Use a time such as 22:00, "2027-06-30 22:00" or 2027-06-30T22:00+02:00',
    });
  }
  if (offset) return new Date(`${written}${offset}`).toISOString();

  const isOver = !date && first <= localNow && momentsOf(first).every((at) => at <= now);
  const wall = isOver ? first + dayMs : first;
  const [at, again] = momentsOf(wall).filter((one) => date || one > now);
  const shown = wallText(wall).slice(0, 16).replace("T", " ");
  if (at === undefined) {
    throw new Failure("usage", `${shown} does not exist in your time zone, because daylight saving starts`, {
      hint: "Specify a time before or after the change",
    });
  }
  if (date && again !== undefined) {
    throw new Failure("usage", `${shown} occurs twice in your time zone, because daylight saving ends`, {
      hint: `Use ${written}${offsetText(at)} for the first, or ${written}${offsetText(again)} for the second`,
    });
  }
  return new Date(at).toISOString();
}

/** Reads the value of an option such as `--for`, and returns it as the API takes it. */
export function durationOption(text: string): string {
  const duration = readDuration(text.trim());
  if (duration) return duration;
  throw new Failure("usage", `"${text}" is not a duration`, { hint: "Use a duration such as 30s, 45m, 1h30m or 7d" });
}
