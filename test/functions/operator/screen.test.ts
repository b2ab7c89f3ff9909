import { expect, onTestFinished, test } from "vitest";
import type { Series } from "#adapters/operator/port.ts";
import { keepHistory, withSample } from "#functions/operator/screen/history.ts";
import { screenOf } from "../scaling/operator.ts";
import { alike, minutes, startSite } from "../scaling/site.ts";

test("the screen announces a sleep, shows it with its undo, and remembers who was awake", async () => {
  const site = await startSite({ machines: alike(2), scale: { min: 1 } });
  const { clock, ports, runtime, worker } = site;
  const screen = screenOf(site);
  for (const _worker of [1, 2]) onTestFinished(keepHistory(runtime, ports, "UTC"));
  await clock.sleep(5 * minutes);
  expect((await screen.board()).next).toContainEqual(expect.objectContaining({ delay: "keep" }));

  await clock.sleep(20 * minutes);
  const { history, machines, runs } = await screen.board();
  const { id = "", lamps } = machines.find(({ state }) => state === "asleep") ?? {};
  expect(lamps?.slice(0, 2)).toEqual(["on", "off"]);
  expect(runs.filter(({ undo }) => undo)).toMatchObject([{ key: id, function: "sleep", status: "ok", undo: "wake" }]);
  expect(history.awake.map(([, awake]) => awake)).toEqual([2, 1]);
  expect((await screen.machine(id)).powered.map(([, on]) => on)).toEqual([1, 0]);

  await worker.accept({ type: "wake-requested", data: { machine: id, for: "2h" }, origin: "operator", source: "test", actor: "sam" });
  await clock.sleep(8 * minutes);
  expect((await screen.machine(id)).runs.flatMap(({ undo }) => undo ?? [])).toEqual(["sleep"]);
  expect(await screen.findRuns(`${id} WAKE`)).toMatchObject([{ function: "wake" }]);
});

test("a graph keeps one day, and claims nothing about the time in which Lightsout did not run", () => {
  let series: Series = [];
  for (let index = 0; index < 1000; index += 1) series = withSample(series, index, index * 5 * minutes);
  expect(series).toHaveLength(289);
  expect(withSample([[0, 300]], 300, 60 * minutes, 10 * minutes).flat()).toEqual([0, 300, 15 * minutes, null, 60 * minutes, 300]);
});
