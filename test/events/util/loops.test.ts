import { expect, test } from "vitest";
import { forEachConcurrently, jittered, mapInSlices, startPolling } from "#events";
import { createFakeTime } from "#events/testing/mod.ts";

test("polls at once and again after each pause, never twice at the same time, and stopping waits for the current poll", async () => {
  const clock = createFakeTime().clock();
  const began = clock.mono();
  const looks: string[] = [];
  const stop = startPolling(
    clock,
    async (signal) => {
      looks.push(`begins at ${clock.mono() - began}`);
      await clock.sleep(3000);
      looks.push(signal.aborted ? "is told to end" : "ends");
    },
    (tookMs) => 10_000 - tookMs,
  );
  await clock.sleep(11_000);
  await stop();
  expect(looks).toEqual(["begins at 0", "ends", "begins at 10000", "is told to end"]);
  await clock.sleep(60_000);
  expect(looks).toHaveLength(4);
});

test("a jittered pause varies by a tenth, minus the duration of the poll, and lasts at least a second", () => {
  for (let tries = 0; tries < 100; tries += 1) {
    expect(jittered(100_000)(5000)).toBeGreaterThanOrEqual(85_000);
    expect(jittered(100_000)(5000)).toBeLessThanOrEqual(105_000);
  }
  expect(jittered(100_000)(200_000)).toBe(1000);
});

test("a slow item does not delay the others, and the number of simultaneous calls is limited", async () => {
  const slow = Promise.withResolvers<void>();
  const seen: number[] = [];
  let under = 0;
  let most = 0;
  const look = async (item: number) => {
    under += 1;
    most = Math.max(most, under);
    await (item === 1 ? slow.promise : undefined);
    under -= 1;
    seen.push(item);
    if (seen.length === 4) slow.resolve();
  };
  await forEachConcurrently([1, 2, 3, 4, 5], 2, look, new AbortController().signal);
  expect(seen).toEqual([2, 3, 4, 5, 1]);
  expect(most).toBe(2);
});

/** Maps 100 items that each take `costMs`, and returns how many were done at each turn of the event loop in between. */
async function turnsWhileMapping(costMs, wrap) {
  let done = 0;
  const turns = [];
  const watch = () => {
    if (done === 100) return;
    turns.push(done);
    setImmediate(watch);
  };
  setImmediate(watch);
  const items = Array.from({ length: 100 }, (_, index) => index);
  const results = await mapInSlices({ mono: () => done * costMs, sleep: () => new Promise(setImmediate) }, items, (item) => {
    done += 1;
    return wrap(item * 2);
  });
  expect(results).toEqual(items.map((item) => item * 2));
  return turns;
}

test.each([
  ["synchronous", (value) => value],
  ["asynchronous", async (value) => value],
])("%s work in slices lets the event loop turn after 5 ms, and never while its clock stands still", async (_, wrap) => {
  expect(await turnsWhileMapping(1, wrap)).toEqual([25, 50, 75]);
  expect(await turnsWhileMapping(0.125, wrap)).toEqual([50]);
  expect(await turnsWhileMapping(0, wrap)).toEqual([]);
});
