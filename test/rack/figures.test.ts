import { expect, test } from "vitest";
import drill from "#functions/drill.ts";
import nodeLost from "#functions/node-lost.ts";
import { startRig } from "#test/functions/rig.ts";
import { figuresOf, linesOf } from "./figures.ts";

/** The benchmark in fake time, with the probes of a real network and the times of a real Kubernetes after the taint. */
async function measure(bootSeconds: number) {
  const rig = await startRig({ machines: ["w1", { name: "w2", bootTime: "10m" }], watch: true, functions: [nodeLost, drill], written: {} });
  const { clock, world } = rig;
  const box = world.machine("w2");
  Object.assign(box.host, { bootMs: bootSeconds * 1000, readyMs: 0 });
  const { signsOfLife } = world.ports.os;
  world.ports.os.signsOfLife = (machine) => clock.sleep(3000).then(() => signsOfLife(machine));
  const drilled = await rig.say("drill-requested", { machine: "w2" });
  await rig.answer(drilled, true);
  await rig.ended(drilled);
  await clock.sleep(120_000 - (clock.mono() % 10_000));

  const failedAt = clock.now();
  box.hang();
  await rig.until("it is Unknown", async () => (await world.ports.cluster.node("w2"))?.ready === "unknown");
  const unknownAt = clock.now();
  await rig.until("it is tainted", () => box.node.taintedAt !== undefined);
  const movedAt = clock.now() + 17_000 + 8000;
  const run = (await rig.runsOf("w2")).at(-1)?.run ?? "";
  await rig.ended(run);
  return figuresOf({ failedAt, unknownAt, movedAt, journal: await rig.journal(run), aloneMs: 348_000 + 8000 });
}

test("the figures of the benchmark come from a recovery's journal, and add up", async () => {
  const figures = await measure(18);
  expect(linesOf(figures)).toMatchInlineSnapshot(`
    [
      "from a panic until a StatefulSet's pod runs elsewhere: 139 s",
      "  Kubernetes 65 s, hardware 2 s, Lightsout 72 s",
      "  a cold boot takes 20 s, and the patience was 90 s",
      "Kubernetes alone replaces a Deployment's pod in 356 s",
      "ratio 0.39: the goal of at most 0.5 is met",
      "calculated for five minutes of POST: a patience of 430 s, 479 s in all, ratio 1.35",
    ]
  `);
  const { hardware, kubernetes, lightsout } = figures.split;
  expect(kubernetes + hardware + lightsout).toBe(figures.withLightsout);
});

test("what is calculated for five minutes of POST is what such a server takes, and the time is the hardware's", async () => {
  const [quick, slow] = [await measure(18), await measure(318)];
  expect(Math.abs(quick.withLongPost.withLightsout - slow.withLightsout)).toBeLessThanOrEqual(5);
  expect(slow.isMet).toBe(false);
  expect(slow.split.hardware).toBeGreaterThan(270);
});

test("a recovery that has not fenced gives no figures", () => {
  expect(() => figuresOf({ failedAt: 0, unknownAt: 1, movedAt: 2, journal: [], aloneMs: 3 })).toThrow("journal has no done of the step");
});
