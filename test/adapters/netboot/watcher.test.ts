import { expect, onTestFinished, test } from "vitest";
import { armsController, createArms } from "#adapters/netboot/mod.ts";
import type { Arms } from "#adapters/netboot/port.ts";
import { createMemoryStore, createWorker, type RunSummary, runController, runFinished } from "#events";
import { createFakeTime } from "#events/testing/mod.ts";
import { profile } from "./rig.ts";

type Status = RunSummary["status"];

/** Arms of some machines, each for a run of its own, and a watcher over them. */
async function watching(runs: Record<string, Status | undefined>, options: { arms?: (arms: Arms) => Arms } = {}) {
  const clock = createFakeTime().clock();
  const store = createMemoryStore({ clock });
  const notes: string[] = [];
  const { runtime } = createWorker({
    site: "test",
    store,
    clock,
    functions: [],
    ports: {},
    guards: () => [],
    log: { fact: () => undefined, note: (_, message) => notes.push(message) },
  });
  const arms = createArms({ kv: store.kv, clock });
  for (const run of Object.keys(runs)) await arms.arm(`on-${run}`, { run, profile, within: "24h" });
  const end = (run: string, machine: string | undefined = `on-${run}`) =>
    runtime.bus.publish(
      runFinished,
      { run, function: "rebuild", status: "failed", ...(machine !== undefined && { machine }) },
      { id: run, source: "test" },
    );
  const stop = runController(
    runtime,
    armsController({
      arms: options.arms?.(arms) ?? arms,
      runtime,
      runs: { get: async (run) => (runs[run] === undefined ? undefined : ({ run, status: runs[run] } as RunSummary)) },
    }),
  );
  await stop.started;
  onTestFinished(async () => {
    await stop();
    clock.kill();
  });
  const states = async () => Object.fromEntries((await arms.all()).map(({ machine, state }) => [machine, state]));
  return { arms, clock, end, notes, runs, states };
}

test("disarms machines at the start if their run has ended, but not if it works or waits", async () => {
  const { clock, states } = await watching({ over: "finished", gone: undefined, works: "running", asks: "asking", parked: "parked" });
  await clock.sleep(1000);
  expect(await states()).toEqual({
    "on-over": "disarmed",
    "on-gone": "disarmed",
    "on-works": "armed",
    "on-asks": "armed",
    "on-parked": "armed",
  });
});

test("disarms a machine when its run ends, and records the reason", async () => {
  const { arms, clock, end, states } = await watching({ works: "running", other: "running" });
  await clock.sleep(1000);
  await end("works");
  await clock.sleep(1000);
  expect(await states()).toEqual({ "on-works": "disarmed", "on-other": "armed" });
  expect((await arms.of("on-works"))?.evidence.at(-1)).toMatchObject({ stage: "disarmed", detail: "its run has ended" });
});

test("does not disarm a machine when another run on it ends", async () => {
  const { clock, end, states } = await watching({ works: "running" });
  await end("another", "on-works");
  await end("works", "elsewhere");
  await clock.sleep(1000);
  expect(await states()).toEqual({ "on-works": "armed" });
});

test("finds the end of a run even if no event reported it", async () => {
  const { clock, runs, states } = await watching({ works: "running" });
  await clock.sleep(1000);
  expect(await states()).toEqual({ "on-works": "armed" });
  runs.works = "finished";
  await clock.sleep(600_000);
  expect(await states()).toEqual({ "on-works": "disarmed" });
});

test("leaves a consumed arm unchanged", async () => {
  const { arms, clock, end, states } = await watching({ works: "running" });
  await arms.consume("on-works", "works", "boot id");
  await end("works");
  await clock.sleep(600_000);
  expect(await states()).toEqual({ "on-works": "consumed" });
});

test("logs that the store does not answer, and tries again", async () => {
  let broken = true;
  const { clock, notes, states } = await watching(
    { over: "finished" },
    {
      arms: (arms) => ({
        ...arms,
        disarm: (...given) => (broken ? Promise.reject(new Error("no answer")) : arms.disarm(...given)),
      }),
    },
  );
  await clock.sleep(1000);
  expect(notes).toEqual(["cannot disable network boot after its run has ended: no answer"]);
  broken = false;
  await clock.sleep(600_000);
  expect(await states()).toEqual({ "on-over": "disarmed" });
});
