import { setImmediate, setTimeout } from "node:timers/promises";
import { expect, test } from "vitest";
import { labSpeed } from "#config/commands/demo/lab.ts";
import { steadyClock } from "#events/testing/mod.ts";

/** Blocks the event loop for this long. */
const stall = (ms: number) => Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, ms);

test("a process that stalls for 300 ms counts at most 20 ms of them", () => {
  const clock = steadyClock(10);
  const [mono, now] = [clock.mono(), clock.now()];
  stall(300);
  expect(clock.mono() - mono).toBeLessThanOrEqual(200);
  expect(clock.now() - now).toBeLessThanOrEqual(200);
});

test("a clock that nobody has used for a while goes on, and again does not count a stall", async () => {
  const clock = steadyClock(1);
  await setTimeout(1300);
  const mono = clock.mono();
  expect(mono).toBeGreaterThan(0);
  stall(100);
  expect(clock.mono() - mono).toBeLessThanOrEqual(20);
  await clock.sleep(50);
});

test("a wait that is interrupted by a stall lasts as long as requested", async () => {
  const clock = steadyClock(10);
  const before = clock.mono();
  const waiting = clock.sleep(1000);
  stall(150);
  await waiting;
  expect(clock.mono() - before).toBeGreaterThanOrEqual(1000);
});

test("never goes back, and two clocks agree", async () => {
  const [one, other] = [steadyClock(100), steadyClock(50)];
  let last = one.mono();
  for (let look = 0; look < 20; look += 1) {
    await one.sleep(100);
    stall(look);
    const now = one.mono();
    expect(now - last).toBeGreaterThanOrEqual(100);
    last = now;
  }
  // Between two lines of this test, too, at most 20 ms can pass.
  expect(Math.abs(one.mono() - 2 * other.mono())).toBeLessThanOrEqual(2 * 20 * 100);
});

test("a wait ends when its signal is aborted", async () => {
  const clock = steadyClock(10);
  const enough = new Error("enough");
  await expect(clock.sleep(60_000, AbortSignal.abort(enough))).rejects.toBe(enough);
  const stop = new AbortController();
  const waiting = clock.sleep(60_000, stop.signal);
  stop.abort(enough);
  await expect(waiting).rejects.toBe(enough);
});

test("ten turns of an overloaded event loop fit into the second for which the lab's gate trusts a reading", async () => {
  const clock = steadyClock(labSpeed);
  for (let turn = 0; turn < 10; turn += 1) {
    stall(25);
    await setImmediate();
  }
  expect(clock.mono()).toBeLessThan(1000);
});

test("a wait ends although the event loop is never idle", async () => {
  const clock = steadyClock(1);
  const waiting = clock.sleep(20).then(() => true);
  while (!(await Promise.race([waiting, setImmediate(false)]))) stall(5);
  expect(clock.mono()).toBeGreaterThanOrEqual(20);
});
