import { afterEach, expect, test, vi } from "vitest";
import { readTime } from "#adapters/cli/read-time.ts";

afterEach(() => void vi.unstubAllEnvs());

const read = (zone: string, now: string, given: string) => {
  vi.stubEnv("TZ", zone);
  return readTime(given, Date.parse(now));
};

// In Berlin, 02:00 to 03:00 is skipped on 2027-03-28 and comes twice on 2027-10-31.
test.each([
  ["Europe/Berlin", "2027-06-30T12:00Z", "22:00", "2027-06-30T20:00Z"],
  ["Europe/Berlin", "2027-06-30T20:00Z", "22:00", "2027-07-01T20:00Z"],
  ["Europe/Berlin", "2027-12-31T23:30Z", "7:05", "2028-01-01T06:05Z"],
  ["Europe/Berlin", "2027-03-27T21:30Z", "22:00", "2027-03-28T20:00Z"],
  ["Europe/Berlin", "2027-03-28T08:00Z", "02:30", "2027-03-29T00:30Z"],
  ["Europe/Berlin", "2027-10-30T21:00Z", "22:00", "2027-10-31T21:00Z"],
  ["Europe/Berlin", "2027-10-30T21:00Z", "02:30", "2027-10-31T00:30Z"],
  ["Europe/Berlin", "2027-10-31T00:45Z", "02:30", "2027-10-31T01:30Z"],
  ["Europe/Berlin", "2027-06-30T12:00Z", "2027-11-02 22:00", "2027-11-02T21:00Z"],
  ["Europe/Berlin", "2027-06-30T12:00Z", "2027-10-31T02:30+01:00", "2027-10-31T01:30Z"],
  ["America/Los_Angeles", "2027-07-01T02:00Z", "22:00", "2027-07-01T05:00Z"],
  ["Asia/Kathmandu", "2027-06-30T19:00Z", "00:30:15", "2027-07-01T18:45:15Z"],
])("in %s at %s, %s is %s", (zone, now, given, meant) => {
  expect(read(zone, now, given)).toBe(new Date(meant).toISOString());
});

test.each([
  ["02:30", "2027-03-28 02:30 does not exist in your time zone"],
  ["2027-03-28 02:30", "does not exist in your time zone"],
  ["2027-10-31 02:30", "occurs twice"],
  ...["", "tonight", "22", "24:00", "22:60", "10:00pm", "22:00Z", "2027-02-30 10:00", "2027-06-30"].map((given) => [
    given,
    "is not a time",
  ]),
])("%j is refused: %s", (given, why) => {
  expect(() => read("Europe/Berlin", "2027-03-27T20:00Z", given)).toThrow(why);
});
