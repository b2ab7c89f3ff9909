import { expect, onTestFinished, test } from "vitest";
import { createMemoryStore, runController, startRounds } from "#events";
import { recoveryController } from "#functions/recovery/controllers/controller.ts";
import nodeLost from "#functions/recovery/node-lost.ts";
import { createFakeTime, createFakeWorld } from "#functions/testing/mod.ts";
import { assemble } from "../assemble.ts";
import { type Rig, rack, startRig, untouched } from "../rig.ts";

const minuteMs = 60_000;

/** Everything is watched, and after two healthy minutes gpu-02 hangs. */
async function hung(options: { trust?: "observe" | "ask"; before?: (rig: Rig) => Promise<unknown> | unknown } = {}): Promise<Rig> {
  const { trust } = options;
  const rig = await startRig({ machines: rack.map((name) => ({ name, ...(trust ? { trust } : {}) })), watch: true });
  await rig.clock.sleep(2 * minuteMs);
  await options.before?.(rig);
  rig.world.machine("gpu-02").hang();
  return rig;
}

/** Waits for its first run to end, with the machine still lost and untouched; returns the status. */
async function firstRound(rig: Rig): Promise<string> {
  await rig.until("a run begins", async () => (await rig.runsOf("gpu-02")).length > 0);
  const [run] = await rig.runsOf("gpu-02");
  const status = await rig.ended(run?.run ?? "");
  expect(rig.world.machine("gpu-02").did).toEqual(untouched);
  expect(await rig.runtime.incidents.of("gpu-02")).toMatchObject({ state: "open" });
  return status;
}

const recovered = (rig: Rig) =>
  rig.until("it is recovered", async () => (await rig.runtime.incidents.of("gpu-02"))?.state === "closed", 2 * 3_600_000);

test("when a hold by annotation is removed, the lost machine is recovered automatically", async () => {
  const rig = await hung({ before: ({ world }) => Object.assign(world.machine("gpu-02").node, { hold: { reason: "alice" } }) });
  expect(await firstRound(rig)).toBe("refused");
  rig.world.machine("gpu-02").node.hold = undefined;
  await recovered(rig);
  expect(rig.world.machine("gpu-02").did).toMatchObject({ off: 1, on: 1 });
});

test("when a hold expires, the lost machine is recovered automatically", async () => {
  const rig = await hung({
    before: ({ say, clock }) =>
      say("hold-requested", {
        scope: "machine",
        name: "gpu-02",
        reason: "new fans",
        until: new Date(clock.now() + 60 * minuteMs).toISOString(),
      }),
  });
  expect(await firstRound(rig)).toBe("refused");
  await rig.clock.sleep(40 * minuteMs);
  expect(rig.world.machine("gpu-02").did).toEqual(untouched);
  await recovered(rig);
  expect(rig.world.machine("gpu-02").did).toMatchObject({ off: 1, on: 1 });
});

test("when a cluster answers again after an hour, the lost machine is recovered automatically", async () => {
  const rig = await hung();
  await rig.until("a run begins", async () => (await rig.runsOf("gpu-02")).length > 0);
  rig.world.api.reachable = false;
  await rig.clock.sleep(60 * minuteMs);
  expect((await rig.runsOf("gpu-02")).map(({ status }) => status)).toEqual(["waiting"]);
  rig.world.api.reachable = true;
  await recovered(rig);
  expect(rig.world.machine("gpu-02").did).toMatchObject({ off: 1, on: 1 });
});

test("trust observe: a lost machine is reported once, and again when its trust changes", async () => {
  const rig = await hung({ trust: "observe" });
  expect(await firstRound(rig)).toBe("observed");
  await rig.clock.sleep(3 * 60 * minuteMs);
  expect(await rig.runsOf("gpu-02")).toHaveLength(1);
  await rig.say("trust-changed", { scope: "machine", name: "gpu-02", trust: "auto" });
  await recovered(rig);
  expect(await rig.runsOf("gpu-02")).toHaveLength(2);
});

test("trust ask: after a refusal the person is not asked again", async () => {
  const rig = await hung({ trust: "ask" });
  await rig.until("a run begins", async () => (await rig.runsOf("gpu-02")).length > 0);
  const [run] = await rig.runsOf("gpu-02");
  await rig.answer(run?.run ?? "", false);
  expect(await firstRound(rig)).toBe("denied");
  await rig.clock.sleep(3 * 60 * minuteMs);
  expect(await rig.runsOf("gpu-02")).toHaveLength(1);
});

test("many losses reported by another program: every loss counts as a storm, and no power is cut", async () => {
  const rig = await startRig({ machines: rack, watch: true });
  await rig.clock.sleep(2 * minuteMs);
  const gone = rack.slice(0, 6);
  for (const machine of gone) rig.world.machine(machine).isolate();
  await rig.until("they go", async () => (await rig.world.ports.cluster.node("gpu-06"))?.ready === "unknown");
  for (const machine of gone) await rig.say("node-lost", { machine }, { origin: "external" });
  expect(await rig.runtime.incidents.all()).toEqual([]);
  await rig.clock.sleep(10 * minuteMs);
  expect((await rig.runtime.incidents.all()).filter((incident) => incident.state === "open")).toHaveLength(6);
  for (const machine of gone) {
    expect(rig.world.machine(machine).did).toEqual(untouched);
    expect(await rig.runsOf(machine)).toHaveLength(1);
  }
});

for (const [what, options, end] of [
  ["observed", { trust: "observe" }, "observed"],
  ["refused", { trust: "auto", carriesLightsout: true }, "refused"],
] as const) {
  test(`a power-off that was only ${what} does not change what the machine is meant to be, and its loss is seen`, async () => {
    const rig = await startRig({ machines: rack.map((name) => ({ name, ...options })), watch: true });
    await rig.clock.sleep(2 * minuteMs);
    const run = await rig.say("power-off-requested", { machine: "gpu-02" });
    expect(await rig.ended(run)).toBe(end);
    await rig.until("its end is written down", async () => (await rig.runtime.claims.holder("gpu-02")) === undefined);
    expect(await rig.runtime.ledger.of("gpu-02")).not.toHaveProperty("want");
    rig.world.machine("gpu-02").hang();
    await rig.clock.sleep(5 * minuteMs);
    expect(await rig.runtime.incidents.of("gpu-02")).toMatchObject({ state: "open" });
  });
}

test("a power-on that was refused leaves a machine off that a person wants off", async () => {
  const rig = await startRig({ machines: rack, watch: true });
  await rig.clock.sleep(2 * minuteMs);
  expect(await rig.ended(await rig.say("power-off-requested", { machine: "gpu-02", reason: "new fans" }))).toBe("ok");
  await rig.say("hold-requested", { scope: "machine", name: "gpu-02", reason: "hands in it" });
  const run = await rig.say("power-on-requested", { machine: "gpu-02" }, { actor: "bob" });
  expect((await rig.runtime.ledger.of("gpu-02")).want).toBe("on");
  expect(await rig.ended(run)).toBe("refused");
  await rig.until("its end is written down", async () => (await rig.runtime.claims.holder("gpu-02")) === undefined);
  expect(await rig.runtime.ledger.of("gpu-02")).toMatchObject({ want: "off", by: "alice", why: "new fans" });
});

test("a power-off that was carried out stays in force, even if it is cancelled afterwards", async () => {
  const rig = await startRig({ machines: rack, watch: true });
  await rig.clock.sleep(2 * minuteMs);
  const run = await rig.say("power-off-requested", { machine: "gpu-02", hard: true });
  await rig.until("it acts", async () => (await rig.journal(run)).some((entry) => entry.is === "intent"));
  expect((await rig.runtime.ledger.of("gpu-02")).before).toEqual({});
  await rig.ended(run);
  await rig.until("its end is written down", async () => (await rig.runtime.claims.holder("gpu-02")) === undefined);
  const entry = await rig.runtime.ledger.of("gpu-02");
  expect(entry).toMatchObject({ want: "off", by: "alice" });
  expect(entry).not.toHaveProperty("before");
});

test.each([-2, 2])(
  "a recovery that a person has cancelled stays ended, even with another worker whose clock is %i minutes off",
  async (off) => {
    const time = createFakeTime();
    const clock = time.clock();
    const store = createMemoryStore({ clock });
    const world = createFakeWorld(clock, { machines: rack, patience: "70s" });
    const begin = async (mine: ReturnType<typeof time.clock>) => {
      const { ports, worker } = assemble({ store, clock: mine, world, functions: [nodeLost] });
      const { runtime, runs } = worker;
      await worker.start();
      const stops = [
        await startRounds(runtime, runs),
        runController(runtime, recoveryController({ cluster: ports.cluster, runtime, runs, graceMs: 40_000 })),
      ];
      onTestFinished(async () => {
        for (const stop of stops) await stop();
        await worker.stop();
        mine.kill();
      });
      return worker;
    };
    // It does not matter which worker executes the run and opens the incident.
    const worker = await begin(clock);
    await begin(time.clock({ wallOffsetMs: off * minuteMs }));
    const byAlice = { origin: "operator", source: "test", actor: "alice" } as const;
    await clock.sleep(3 * minuteMs);
    world.machine("gpu-02").hang();
    while ((await Array.fromAsync(worker.runs.newest())).length === 0) await clock.sleep(1000);
    await clock.sleep(10_000);
    const [run] = await Array.fromAsync(worker.runs.newest());
    await worker.accept({ type: "run-cancel-requested", data: { run: run?.run }, ...byAlice });
    await clock.sleep(10 * minuteMs);
    await worker.accept({ type: "hold-released", data: { scope: "machine", name: "gpu-01" }, ...byAlice });
    await clock.sleep(20 * minuteMs);
    expect((await Array.fromAsync(worker.runs.newest())).map(({ reason }) => reason)).toEqual(["cancelled: by alice"]);
    expect(world.machine("gpu-02").did).toEqual(untouched);
  },
);
