import { expect, test } from "vitest";
import { createPace } from "#adapters/power/governor.ts";

/** Waits for 100 batches, one in 60 ms, on a clock whose timers fire late. */
async function paced(lateMs: (turn: number) => number) {
  let [now, turns] = [0, 0];
  const sleep = async (ms: number) => {
    now += ms + lateMs(turns);
    turns += 1;
  };
  const pace = createPace({ mono: () => now, sleep }, 60, new AbortController().signal);
  const gaps: number[] = [];
  while (gaps.length < 100) {
    const before = now;
    await pace();
    gaps.push(now - before);
  }
  return { gaps, now, turns };
}

test("late timers do not add up", async () => {
  expect(await paced(() => 10)).toMatchObject({ now: 6010, turns: 100 });
});

test("a process that was stopped asks at most twice as fast, and returns to its pace", async () => {
  const { gaps } = await paced((turn) => (turn === 0 ? 600_000 : 0));
  expect([Math.min(...gaps), gaps.at(-1)]).toEqual([30, 60]);
});

test("an overloaded process lets its event loop turn several times between two batches", async () => {
  expect((await paced(() => 200)).turns).toBeGreaterThan(300);
});
