import { expect, onTestFinished, test } from "vitest";
import { startReplay } from "#test/bench/scaling/product.ts";
import { stream } from "#test/bench/scaling/small-sites.ts";

test("capacity and report state the energy that was saved", async () => {
  const replay = await startReplay({ trace: stream, hours: 3 });
  onTestFinished(replay.stop);
  await replay.playUntil();
  const { savedKWh } = replay.result();
  expect(savedKWh).toBeGreaterThan(0.5);
  expect(Math.abs(JSON.parse(await replay.type("capacity --json")).saved.kWh - savedKWh)).toBeLessThan(0.1);
  expect(Math.abs(JSON.parse(await replay.type("report --json")).total.savedKWh - savedKWh)).toBeLessThan(0.1);
});
