import { expect, test } from "vitest";
import { type Sample, trendOf } from "./trend.ts";

const minute = 60_000;
const samples = (value: (index: number) => number): Sample[] =>
  Array.from({ length: 60 }, (_, index) => ({ at: index * minute, value: value(index) }));

test("a figure is flat if it rises while caches fill and then only varies", () => {
  const trend = trendOf(samples((index) => Math.min(100, 40 + 4 * index) + (index % 5)));
  expect(trend).toMatchObject({ level: 102, perHour: 0, flat: true });
});

test("a leak is found, with its growth per hour", () => {
  const { flat, perHour } = trendOf(samples((index) => 100 + index + (index % 7 === 0 ? 50 : 0)));
  expect(flat).toBe(false);
  expect(perHour).toBeGreaterThan(50);
  expect(perHour).toBeLessThan(70);
});

test("a single peak is no leak", () => {
  expect(trendOf(samples((index) => (index === 55 ? 10_000 : 100))).flat).toBe(true);
});
