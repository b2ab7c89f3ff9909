import { expect, onTestFinished, test } from "vitest";
import type { Series } from "#adapters/operator/port.ts";
import { runController } from "#events";
import { historyController } from "#functions/operator/screen/history.ts";
import { sawReady } from "#functions/shared/rules/journals.ts";
import { screenOf } from "../scaling/operator.ts";
import { alike, minutes, startSite } from "../scaling/site.ts";

const machine = "gpu-1";
const valueAt = (series: Series, at: number) => series.findLast(([time]) => time <= at)?.[1];

/** A site on which no page is open. Kubernetes notices a restart of three minutes, and none of ten seconds. */
async function start(bootMs: number) {
  const site = await startSite({ machines: alike(3), scale: { idle: "100h" } });
  const { clock, ports, runtime, world } = site;
  onTestFinished(runController(runtime, historyController(runtime, ports, "UTC")));
  const box = world.machine(machine);
  box.host.bootMs = bootMs;
  const truth: [at: number, isReady: boolean][] = [];
  const pass = async (ms: number) => {
    for (let left = ms; left > 0; left -= 5000) {
      await clock.sleep(5000);
      truth.push([clock.now(), box.isReady()]);
    }
  };
  await clock.sleep(10 * minutes);
  return {
    box,
    pass,
    /** Returns when the run's journal has the machine Ready. */
    async order(type: string, more = {}) {
      const run = await site.say(type, { machine, ...more });
      while ((await site.summary(run))?.status !== "finished") await pass(5000);
      expect((await site.summary(run))?.reason).toMatch(/^ok/);
      return (await site.journal(run)).find(sawReady)?.at ?? 0;
    },
    /** The chart, after checking that it is right wherever the machine had not just changed. */
    async chart(lateMs = 30_000) {
      const { ready } = await screenOf(site).machine(machine);
      const steady = truth.filter(([at, isReady]) => truth.every(([time, other]) => Math.abs(time - at) > lateMs || other === isReady));
      expect(steady.filter(([at, isReady]) => valueAt(ready, at) !== Number(isReady))).toEqual([]);
      return ready;
    },
  };
}

test.each([10_000, 3 * minutes])("with boots of %i ms, the chart has each outage of a run, and no other", async (bootMs) => {
  const { chart, order, pass } = await start(bootMs);
  await order("power-off-requested");
  const on = await order("power-on-requested");
  await pass(13 * minutes);
  const cycled = await order("power-cycle");
  await pass(7 * minutes);
  const upgraded = await order("upgrade-requested", { version: "v1.13.10" });
  await pass(7 * minutes);
  const ready = await chart();
  expect(ready.map(([, value]) => value)).toEqual([1, 0, 1, 0, 1, 0, 1]);
  const since = ready.slice(1).filter(([, value]) => value === 1);
  for (const [index, at] of [on, cycled, upgraded].entries()) expect(Math.abs(at - (since[index]?.[0] ?? 0))).toBeLessThan(15_000);
});

test("a machine that was off for long, or asleep, is Ready from its return", async () => {
  const { chart, order, pass } = await start(minutes);
  for (const [off, on] of [
    ["power-off-requested", "power-on-requested"],
    ["sleep-requested", "wake-requested"],
  ] as const) {
    await order(off);
    await pass(12 * minutes);
    await order(on);
    await pass(6 * minutes);
  }
  expect((await chart()).map(([, value]) => value)).toEqual([1, 0, 1, 0, 1]);
});

test("a machine that a person switches off and on at its button is Ready from its return", async () => {
  const { box, chart, pass } = await start(minutes);
  box.press("off", 0);
  await pass(90_000);
  box.press("on", 0);
  await pass(20 * minutes);
  const ready = await chart(minutes);
  expect(ready.map(([, value]) => value)).toEqual([1, 0, 1]);
});
