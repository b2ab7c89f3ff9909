import { expect, test } from "vitest";
import { scaledClock, timeoutOn, withDeadline, withTimeout } from "#events";
import { createFakeTime } from "#events/testing/fake-time.ts";

const never = () => new Promise(() => undefined);
const expired = { sleep: async () => undefined };

test("a call ends at its deadline although it ignores the signal", async () => {
  const signals = [];
  const call = withDeadline(expired, 5000, (signal) => signals.push(signal) && never());
  await expect(call).rejects.toMatchObject({ name: "TimeoutError", message: "no answer in 5s" });
  expect(signals[0].aborted).toBe(true);
  await expect(withDeadline(expired, 1, never, { late: () => new Error("late") })).rejects.toThrow("late");
});

test("the caller's signal ends a call with its reason", async () => {
  await expect(withDeadline({ sleep: never }, 1, never, { signal: AbortSignal.abort("stop") })).rejects.toBe("stop");
});

test("a result or a bug passes through, and cancels the timer", async () => {
  const timers = [];
  const clock = { sleep: (_ms, signal) => timers.push(signal) && never() };
  expect(await withDeadline(clock, 1, async () => 7)).toBe(7);
  await expect(withDeadline(clock, 1, () => undefined.field)).rejects.toThrow(TypeError);
  expect(timers.map(({ aborted }) => aborted)).toEqual([true, true]);
});

test("timeouts expire in fake time, also nested ones", async () => {
  const clock = createFakeTime().clock();
  const outer = timeoutOn(clock, 90_000);
  const middle = withTimeout(outer, 60_000);
  const inner = withTimeout(middle, 30_000);
  await clock.sleep(45_000);
  expect([inner.reason?.name, middle.aborted]).toEqual(["TimeoutError", false]);
  await clock.sleep(50_000);
  expect(outer.aborted).toBe(true);
});

test("a scaled clock does not shorten the timeout of a call, because its devices answer in real time", async () => {
  const clock = scaledClock(1_000_000);
  const signal = timeoutOn(clock, 600_000);
  await clock.sleep(1_200_000);
  expect(signal.aborted).toBe(false);
});
