import { expect, onTestFinished, test } from "vitest";
import { createMemoryStore } from "#events";
import { createIncarnation } from "#events/testing/incarnation.ts";
import { readReport } from "#functions/monitoring/outages/report.ts";
import powerCycle from "#functions/power/power-cycle.ts";
import nodeLost from "#functions/recovery/node-lost.ts";
import { createFakeTime, createFakeWorld } from "#functions/testing/mod.ts";
import { assemble } from "../../assemble.ts";
import { only, startControllers } from "../../controllers.ts";

const minutes = 60_000;
/** A kubelet renews its lease every 10 s, and the truth is sampled every second. */
const toleranceMs = 11_000;

/** A simulated site whose instances can be killed, and what really happened to its machines. */
function createSite() {
  const time = createFakeTime({ turns: 0 });
  const clock = time.clock();
  const store = createMemoryStore({ clock });
  const world = createFakeWorld(clock, { machines: ["a", "b", "c", "d"], patience: "3m" });
  const since = clock.now();
  const truth: { machine: string; start: number; end?: number; podsFreedAt?: number }[] = [];
  world.machine("a").pods = [{ name: "db-0", owner: "StatefulSet/db" }];

  async function start() {
    const life = createIncarnation({ store, ports: {}, clock: time.clock(), onPoint: () => undefined });
    const { guardsOver, ports, worker } = assemble({ store: life.store, clock: life.clock, world, functions: [nodeLost, powerCycle] });
    const needed = only(["incidents", "recovery", "outages"]);
    await worker.start();
    await startControllers({ worker, ports, guardsOver }, { adapt: needed });
    onTestFinished(life.kill);
    return { worker, kill: life.kill, report: () => readReport({ runtime: worker.runtime, ports }, { since }) };
  }

  async function pass(ms: number) {
    for (const end = clock.now() + ms; clock.now() < end; await clock.sleep(1000))
      for (const box of world.machines()) {
        const open = truth.find((one) => one.machine === box.name && !one.end);
        if (!open && !box.reports()) truth.push({ machine: box.name, start: clock.now() });
        if (open && box.pods.length === 0) open.podsFreedAt ??= clock.now();
        if (open && box.reports() && box.isReady() && !box.node.unschedulable) open.end = clock.now();
      }
  }
  onTestFinished(() => clock.kill());
  return { world, truth, start, pass };
}

const expectNear = (actual: number | string | undefined, expected: number | undefined, outages = 1) =>
  expect(Math.abs((typeof actual === "string" ? Date.parse(actual) : Number(actual)) - Number(expected))).toBeLessThanOrEqual(
    outages * toleranceMs,
  );

test.each([
  { afterSeconds: 50, hasStandby: false },
  { afterSeconds: 185, hasStandby: false },
  { afterSeconds: 230, hasStandby: false },
  { afterSeconds: 20, hasStandby: true },
  { afterSeconds: 200, hasStandby: true },
])("the report matches the ground truth if the leader is killed during an outage: %o", async ({ afterSeconds, hasStandby }) => {
  const { pass, start, truth, world } = createSite();
  const first = await start();
  await pass(minutes);
  const standby = hasStandby ? await start() : undefined;
  await pass(minutes + 7000);
  world.machine("b").panic(10_000);
  await pass(5 * minutes);
  world.machine("a").hang();
  await pass(afterSeconds * 1000);
  first.kill();
  await pass(10_000);
  const second = standby ?? (await start());
  await pass(10 * minutes);
  world.machine("c").panic(1000, "kexec");
  await pass(3 * minutes);
  await second.worker.accept({ type: "power-cycle", data: { machine: "d" }, origin: "operator", source: "test", actor: "alice" });
  await pass(5 * minutes);
  second.kill();
  const third = await start();
  await pass(3 * minutes);

  const { outages, since, total, until } = await third.report();
  const recorded = outages.toReversed();
  expect(recorded).toMatchObject([
    { machine: "b", planned: false, cause: "restarted", endedBy: { kind: "itself" } },
    { machine: "a", planned: false, cause: "silent", endedBy: { kind: "lightsout" }, workloads: ["default/StatefulSet/db"] },
    { machine: "c", planned: false, cause: "restarted", endedBy: { kind: "itself" } },
    { machine: "d", planned: true, summary: "power-cycle", endedBy: { kind: "person", name: "alice" } },
  ]);
  for (const [index, { end, start }] of truth.entries()) {
    expectNear(recorded[index]?.start, start);
    expectNear(recorded[index]?.end, end);
  }
  const [b = 0, a = 0, c = 0, d = 0] = truth.map(({ end = 0, start }) => end - start);
  expectNear(recorded[1]?.podsFreedAt, truth[1]?.podsFreedAt);
  expectNear(total.unplannedMs, a + b + c, 3);
  expectNear(total.plannedMs, d);
  expectNear(total.timeToRecover?.maxMs, a);
  expectNear(total.timeToRecover?.medianMs, b);
  expect(total).toMatchObject({ waitingMs: 0, endedWithoutPerson: 3 });
  expect(total.upMs + total.unplannedMs + total.plannedMs + total.unknownMs).toBe(4 * (Date.parse(until) - Date.parse(since)));
});

test.each(["Lightsout", "the API"])("while %s is down, time is unknown, and a restart is recorded without a duration", async (what) => {
  const { pass, start, world } = createSite();
  let instance = await start();
  await pass(3 * minutes);
  if (what === "Lightsout") instance.kill();
  else world.api.reachable = false;
  await pass(minutes);
  world.machine("a").panic(10_000);
  await pass(29 * minutes);
  if (what === "Lightsout") instance = await start();
  else expect((await instance.report()).total.unknownMs).toBeGreaterThanOrEqual(4 * 30 * minutes);
  world.api.reachable = true;
  await pass(5 * minutes);

  const { outages, total } = await instance.report();
  expect(outages).toMatchObject([{ machine: "a", cause: "restarted", durationMs: undefined }]);
  expect(total).toMatchObject({ unplannedMs: 0, timeToRecover: undefined });
  expect(total.unknownMs / 4).toBeGreaterThanOrEqual(30 * minutes);
  expect(total.unknownMs / 4).toBeLessThan(32.5 * minutes);
});
