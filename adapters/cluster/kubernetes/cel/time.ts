import type { Environment } from "@marcbachmann/cel-js";
import { own } from "./rewrite.ts";

// The library's timestamps have only milliseconds, and are not parsed as RFC 3339.

class Time {
  readonly nanos: bigint;
  constructor(nanos: bigint) {
    this.nanos = nanos;
  }
}
class Timestamp extends Time {}
class Duration extends Time {}

const units = { ns: 1n, us: 1000n, µs: 1000n, ms: 10n ** 6n, s: 10n ** 9n, m: 60n * 10n ** 9n, h: 3600n * 10n ** 9n };
const rfc3339 = /^(\d{4}-\d\d-\d\dT\d\d:\d\d:\d\d)(?:\.(\d+))?(Z|[+-]\d\d:\d\d)$/;
const durationPart = /(?=\.?\d)(\d*)(?:\.(\d*))?(ns|us|µs|ms|s|m|h)/gy;

const fractionOf = (digits: string, unit: bigint): bigint => (BigInt(digits) * unit) / 10n ** BigInt(digits.length);

function parseTimestamp(value: string): Timestamp {
  const [, local = "", fraction = "", zone = ""] = rfc3339.exec(value) ?? [];
  const ms = Date.parse(local + zone);
  // JavaScript reads February 30 as a day in March.
  if (Number.isNaN(ms) || !new Date(`${local}Z`).toISOString().startsWith(local))
    throw new Error(`${JSON.stringify(value)} is not a timestamp such as 2026-01-31T10:00:00Z`);
  return new Timestamp(BigInt(ms) * units.ms + fractionOf(fraction, units.s));
}

/** https://pkg.go.dev/time#ParseDuration */
function parseDuration(value: string): Duration {
  const unsigned = value.replace(/^[+-]/, "");
  let nanos = 0n;
  const rest = unsigned.replace(durationPart, (_, whole: string, fraction: string | undefined, unit: keyof typeof units) => {
    nanos += BigInt(whole) * units[unit] + fractionOf(fraction ?? "", units[unit]);
    return "";
  });
  if (unsigned === "" || (rest !== "" && unsigned !== "0")) throw new Error(`${JSON.stringify(value)} is not a duration such as 1h30m`);
  return new Duration(value.startsWith("-") ? -nanos : nanos);
}

/** A date whose UTC fields show the time in that zone. */
function inZone({ nanos }: Timestamp, timeZone = "UTC"): Date {
  const ms = Number(nanos / units.ms);
  const named = new Intl.DateTimeFormat("en-US", { timeZone, timeZoneName: "longOffset" }).format(ms);
  const offset = /[+-]\d\d:\d\d/.exec(named)?.[0] ?? "Z";
  return new Date(ms - Date.parse(`1970-01-01T00:00:00${offset}`));
}

const fields: Readonly<Record<string, (date: Date) => number>> = {
  FullYear: (date) => date.getUTCFullYear(),
  Month: (date) => date.getUTCMonth(),
  Date: (date) => date.getUTCDate(),
  DayOfMonth: (date) => date.getUTCDate() - 1,
  DayOfWeek: (date) => date.getUTCDay(),
  DayOfYear: (date) => (date.getTime() - new Date(date).setUTCMonth(0, 1)) / 86_400_000,
  Hours: (date) => date.getUTCHours(),
  Minutes: (date) => date.getUTCMinutes(),
  Seconds: (date) => date.getUTCSeconds(),
  Milliseconds: (date) => date.getUTCMilliseconds(),
};

/** Adds timestamps and durations that count nanoseconds. */
export function registerTime(cel: Environment): void {
  cel
    .registerType("Timestamp", Timestamp)
    .registerType("Duration", Duration)
    .registerFunction(`${own}timestamp(string): Timestamp`, parseTimestamp)
    .registerFunction(`${own}timestamp(int): Timestamp`, (seconds: bigint) => new Timestamp(seconds * units.s))
    .registerFunction(`${own}duration(string): Duration`, parseDuration)
    .registerFunction("int(Timestamp): int", ({ nanos }: Time) => nanos / units.s)
    .registerOperator("Timestamp - Timestamp: Duration", (a: Time, b: Time) => new Duration(a.nanos - b.nanos))
    .registerOperator("Duration + Timestamp: Timestamp", (a: Time, b: Time) => new Timestamp(a.nanos + b.nanos));
  for (const [type, Result] of Object.entries({ Timestamp, Duration })) {
    cel
      .registerOperator(`${type} + Duration`, (a: Time, b: Time) => new Result(a.nanos + b.nanos))
      .registerOperator(`${type} - Duration`, (a: Time, b: Time) => new Result(a.nanos - b.nanos))
      .registerOperator(`${type} == ${type}`, (a: Time, b: Time) => a.nanos === b.nanos)
      .registerOperator(`${type} < ${type}`, (a: Time, b: Time) => a.nanos < b.nanos)
      .registerOperator(`${type} <= ${type}`, (a: Time, b: Time) => a.nanos <= b.nanos)
      .registerOperator(`${type} > ${type}`, (a: Time, b: Time) => a.nanos > b.nanos)
      .registerOperator(`${type} >= ${type}`, (a: Time, b: Time) => a.nanos >= b.nanos);
  }
  for (const [name, read] of Object.entries(fields)) {
    cel.registerFunction(`Timestamp.get${name}(): int`, (time: Time) => BigInt(read(inZone(time))));
    cel.registerFunction(`Timestamp.get${name}(string): int`, (time: Time, zone: string) => BigInt(read(inZone(time, zone))));
  }
  for (const [name, unit] of Object.entries({ Hours: units.h, Minutes: units.m, Seconds: units.s, Milliseconds: units.ms }))
    cel.registerFunction(`Duration.get${name}(): int`, ({ nanos }: Time) => nanos / unit);
}
