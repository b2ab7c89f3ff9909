import { expect, onTestFinished, test } from "vitest";
import { generateTrace } from "#test/bench/scaling/generated.ts";
import { alwaysOn, autoscaler, replayModel } from "#test/bench/scaling/model.ts";
import { replayProduct, startReplay } from "#test/bench/scaling/product.ts";
import { job, service, stream, t4Machines, uphill } from "#test/bench/scaling/small-sites.ts";

test("capacity and report state the energy that was saved", async () => {
  const replay = await startReplay({ trace: stream, hours: 3 });
  onTestFinished(replay.stop);
  await replay.playUntil();
  const { savedKWh } = replay.result();
  expect(savedKWh).toBeGreaterThan(0.5);
  expect(Math.abs(JSON.parse(await replay.type("capacity --json")).saved.kWh - savedKWh)).toBeLessThan(0.1);
  expect(Math.abs(JSON.parse(await replay.type("report --json")).total.savedKWh - savedKWh)).toBeLessThan(0.1);
});

test("drain does not move a service onto the large machine that a Job has woken", async () => {
  const { energyPercent, evictions } = await replayProduct({ trace: uphill, hours: 4, scale: { drain: true } });
  expect(evictions).toBe(0);
  expect(energyPercent).toBeLessThan(60);
});

test("consolidate halves the energy of spread pods, and moves only services", async () => {
  const pods = [service("a", 0), service("b", 0), job("c", 0, 86_400), job("d", 0, 86_400)];
  const result = await replayProduct({ trace: { machines: t4Machines(4), pods }, hours: 2.5, scale: { consolidate: true } });
  expect(result).toMatchObject({ energyPercent: 51.7, evictions: 2, jobEvictions: 0 });
  expect(result.messages).toEqual({});
});

test("the taint alone gathers short Jobs on one of four machines", async () => {
  const result = await replayProduct({ trace: stream, hours: 2.5, scale: { consolidate: true } });
  expect(result).toMatchObject({ energyPercent: 27.6, evictions: 0, waitMax: 0 });
});

test("a generated workload depends only on its seed, and the models can replay it", () => {
  const trace = generateTrace("lab", 0.5, 1);
  expect(generateTrace("lab", 0.5, 1)).toEqual(trace);
  expect(generateTrace("lab", 0.5, 2)).not.toEqual(trace);
  expect(replayModel({ trace, hours: 12 }, alwaysOn)).toMatchObject({ energyPercent: 100, evictions: 0, starts: 0 });
  expect(replayModel({ trace, hours: 12 }, autoscaler).energyPercent).toBeLessThan(80);
});
