import { expect, test } from "vitest";
import { type Life, type LifeMark, mayBeBooting, nextLife } from "#events/observed/start-signs.ts";

const graceMs = 100_000;
const at = (seconds: number, jumpSeconds = 0) => ({ at: (seconds + jumpSeconds) * 1000, uptime: { boot: "a", ms: seconds * 1000 } });
const read = (life: Life | undefined, mark: LifeMark, seconds: number, loss = "one") =>
  nextLife(life, { loss, mark, graceMs }, at(seconds));
const hung = read(undefined, { power: "on", lastReset: "0", lease: "a", apiOutage: 5, signs: "none", signalMoved: false }, 0);

test.each<[LifeMark[], string | undefined]>([
  [[{ power: "off" }, { power: "on" }], "power"],
  [[{ power: "silent" }, { power: "on" }], "bmc"],
  [[{ lastReset: "1" }], "last-reset"],
  [[{ lease: "b" }], "lease"],
  [[{ apiOutage: 9 }], "api-outage"],
  [[{ signs: "refusing" }], "activity"],
  [[{ signalMoved: true }], "activity"],
  [[{ power: "off" }, { power: "on" }, { lastReset: "1" }, { signs: "alive" }, { signs: "none" }], "power"],
  [[{ power: "silent" }], undefined],
  [[{ power: "silent" }, { power: "off", lastReset: "1" }], undefined],
  [[{ apiOutage: 0 }], undefined],
])("%j is one start: %s", (marks, sign) => {
  const life = marks.reduce((before, mark, index) => read(before, mark, index + 1), hung);
  expect([life.started?.sign, life.starts]).toEqual([sign, sign ? 1 : 0]);
});

test("a first reading is no start, an unchanged one changes nothing, and another loss begins a new record", () => {
  expect(mayBeBooting(hung, graceMs, at(0))).toBeUndefined();
  expect(read(hung, { power: "on" }, 50)).toBe(hung);
  expect(read(read(hung, { lease: "b" }, 1), { lease: "c" }, 2, "two")).toEqual({ loss: "two", mark: { lease: "c" }, starts: 0, graceMs });
});

test("a start from before the incident was opened still counts", () => {
  const early = (life: Life | undefined, lastReset: string) => nextLife(life, { loss: undefined, mark: { lastReset }, graceMs }, at(0));
  expect(mayBeBooting(read(early(early(undefined, "0"), "1"), {}, 5), graceMs, at(5))).toBe(graceMs);
});

test("a start delays the cut for one grace period, unless the machine is off again", () => {
  const life = read(hung, { lastReset: "1" }, 10);
  expect([109, 110].map((seconds) => mayBeBooting(life, graceMs, at(seconds)))).toEqual([110_000, undefined]);
  expect(mayBeBooting(read(life, { power: "off" }, 20), graceMs, at(20))).toBeUndefined();
});

test("the fifth start delays nothing, until two grace periods have passed without a start", () => {
  let life = hung;
  const delays = [10, 20, 30, 40, 50, 249, 449].map((seconds) => {
    life = read(life, { lastReset: `at ${seconds}` }, seconds);
    return mayBeBooting(life, graceMs, at(seconds)) !== undefined;
  });
  expect(delays).toEqual([true, true, true, true, false, false, true]);
});

test.each([3600, -3600])("a jump of the clock by %i s changes no wait", (jump) => {
  const life = read(hung, { lastReset: "1" }, 10);
  expect([60, 110].map((seconds) => mayBeBooting(life, graceMs, at(seconds, jump)))).toEqual([(110 + jump) * 1000, undefined]);
});

test("a start that another host has dated in the future counts from the next reading", () => {
  const ahead = nextLife(hung, { loss: "one", mark: { lastReset: "1" }, graceMs }, { at: 86_400_000, uptime: { boot: "b", ms: 0 } });
  expect(mayBeBooting(read(ahead, {}, 20), graceMs, at(20))).toBe(120_000);
});

const miss = (life: Life, seconds: number, gap?: "harmless") =>
  nextLife(read(life, { power: "silent" }, seconds), { loss: "one", mark: { power: "on" }, graceMs, gap }, at(seconds + 1));

test("a harmless gap is no start", () => {
  expect(miss(hung, 10, "harmless")).toEqual(hung);
});

test("five guesses delay nothing more, and leave the protection of a proven start", () => {
  const life = [10, 20, 30, 40, 50].reduce((before, seconds) => miss(before, seconds), hung);
  expect(mayBeBooting(life, graceMs, at(60))).toBeUndefined();
  expect(mayBeBooting(miss(read(life, { lastReset: "1" }, 60), 70), graceMs, at(80))).toBe(160_000);
});

test("the grace period counts from the end of a sign of life, four times", () => {
  let life = hung;
  const ends = [600, 1200, 1800, 2400, 3000].map((seconds) => {
    life = read(read(life, { signs: "alive" }, seconds - 550), { signs: "none" }, seconds);
    return mayBeBooting(life, graceMs, at(seconds));
  });
  expect(ends).toEqual([700_000, 1_300_000, 1_900_000, 2_500_000, undefined]);
});

test("a start that 0.7.0 has recorded still counts", () => {
  const old = { ...hung, started: { ...at(10), sign: "power" }, starts: 1 } as const;
  expect([old, read(old, { signs: "alive" }, 15)].map((life) => mayBeBooting(life, graceMs, at(20)))).toEqual([110_000, 110_000]);
});
