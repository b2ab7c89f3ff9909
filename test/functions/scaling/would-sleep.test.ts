import { expect, onTestFinished, test } from "vitest";
import { startReplay } from "#test/bench/scaling/product.ts";
import { job, service, stream, t4Machines } from "#test/bench/scaling/small-sites.ts";

async function shadowOf(trace, hours: number) {
  const replay = await startReplay({ trace, hours, trust: "observe" });
  onTestFinished(replay.stop);
  await replay.playUntil();
  return JSON.parse(await replay.type("shadow --json")).sleep;
}

test("no pod counts as waiting if the scheduler only spreads Jobs that one machine could run", async () => {
  const { machines, saved, waits } = await shadowOf(stream, 6);
  expect(machines.some(({ sleeps }) => sleeps > 1)).toBe(true);
  expect(waits).toEqual([]);
  // At best, three machines with 234 W sleep for six hours.
  expect(saved.kWh).toBeLessThan(3 * 0.234 * 6);
});

test.each([
  ["z-first", "a-second"],
  ["a-first", "z-second"],
])("%s would have taken the last free GPU, so only %s waits", async (first, second) => {
  const pods = [service("llm", 60), job(first, 2400, 900), job(second, 2520, 900)];
  const { waits } = await shadowOf({ machines: t4Machines(3), pods }, 1);
  expect(waits).toMatchObject([{ pod: expect.stringContaining(second), waitMs: 600_000 }]);
});
