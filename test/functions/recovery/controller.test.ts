import { expect, onTestFinished, test } from "vitest";
import {
  createMemoryStore,
  createWorker,
  type EventStore,
  type Fact,
  type FunctionSpec,
  nodeLost,
  type RuntimeLog,
  runController,
} from "#events";
import { createJournal } from "#events/runs/journal.ts";
import { recoveryController } from "#functions/recovery/controllers/controller.ts";
import { createFakeTime, createFakeWorld, type FakeTime, type FakeWorld } from "#functions/testing/mod.ts";
import { toyFunction } from "#test/events/runtime/toy.ts";

const graceMs = 40_000;
const rack = ["gpu-01", "gpu-02", "gpu-03"];

/** Recovers nothing, but shows which rounds became runs; each takes ten minutes. */
const witness = (): FunctionSpec =>
  toyFunction(async ({ step }) => step.sleep("look busy", "10m"), { id: "node-lost", on: nodeLost as never, acts: [] });

interface Seen {
  readonly type: string;
  readonly id: string;
  readonly data: Record<string, unknown>;
}

async function watching(
  options: { time?: FakeTime; store?: EventStore; world?: FakeWorld; functions?: readonly FunctionSpec[]; graceMs?: number } = {},
) {
  const time = options.time ?? createFakeTime();
  const clock = time.clock();
  const store = options.store ?? createMemoryStore({ clock });
  const world = options.world ?? createFakeWorld(clock, { machines: rack });
  const notes: string[] = [];
  const functions = options.functions ?? [witness()];
  const log: RuntimeLog = { fact: () => undefined, note: (_, message) => notes.push(message) };
  const worker = createWorker({ site: "test", store, clock, functions, ports: { box: undefined }, guards: () => [], log });
  await worker.start();
  const stop = runController(
    worker.runtime,
    recoveryController({
      cluster: world.ports.cluster,
      runtime: worker.runtime,
      runs: worker.runs,
      graceMs: options.graceMs ?? graceMs,
    }),
  );
  await stop.started;
  onTestFinished(async () => {
    await stop();
    await worker.stop();
    clock.kill();
  });
  const events = async (type: string): Promise<Seen[]> =>
    (await store.log.read("events", ">")).map((record) => record.data as unknown as Seen).filter((event) => event.type === type);
  const lost = async () => (await events("node-lost")).map((event) => event.data.machine);
  return { time, clock, store, world, worker, runtime: worker.runtime, events, lost, notes, stop };
}

test("a machine that was healthy and is then Unknown is lost, once", async () => {
  const { clock, world, lost, events, runtime } = await watching();
  await clock.sleep(60_000);
  world.machine("gpu-02").pods = [
    { name: "train-0", owner: "StatefulSet/train", risk: "gpu" },
    { name: "lonely" },
    { name: "cni", daemonSet: true, owner: "DaemonSet/cni" },
  ];
  world.machine("gpu-02").hang();
  await clock.sleep(graceMs - 5000);
  expect(await lost()).toEqual([]);
  await clock.sleep(15_000);
  expect(await lost()).toEqual(["gpu-02"]);
  expect(await runtime.incidents.of("gpu-02")).toMatchObject({
    state: "open",
    round: 1,
    bootID: "gpu-02-boot-1",
    workloads: ["default/StatefulSet/train", "default/lonely"],
    suspects: ["default/StatefulSet/train"],
  });
  await clock.sleep(3_600_000);
  expect(await lost()).toEqual(["gpu-02"]);
  expect((await events("node-lost"))[0]?.data.reason).toBe("Node gpu-02 is Unknown and has not renewed its lease for 40s");
});

test("the grace period is not added to a loss that was watched, and the incident has the last sign of life", async () => {
  const { clock, world, lost, runtime } = await watching({ graceMs: 600_000 });
  await clock.sleep(700_000);
  const failedAt = clock.now();
  world.machine("gpu-02").hang();
  await clock.sleep(45_000);
  expect(await lost()).toEqual(["gpu-02"]);
  expect(failedAt - ((await runtime.incidents.of("gpu-02"))?.silentSince ?? 0)).toBeLessThanOrEqual(10_000);
});

test("a grace period that is too short gets a warning, and the least that works", async () => {
  const { clock, world, lost, notes } = await watching({ graceMs: 1000 });
  await clock.sleep(60_000);
  world.api.reachable = false;
  world.machine("gpu-02").hang();
  await clock.sleep(60_000);
  world.api.reachable = true;
  await clock.sleep(12_000);
  expect(await lost()).toEqual([]);
  await clock.sleep(6000);
  expect(await lost()).toEqual(["gpu-02"]);
  expect(notes.filter((note) => note.startsWith("grace is"))).toEqual([
    "grace is 1s, less than a kubelet needs to renew its lease, so Lightsout uses 15s. Set grace: 15s or more, or remove it",
  ]);
});

test("its return closes the incident, and the next loss opens another", async () => {
  const { clock, world, lost, events, runtime } = await watching();
  await clock.sleep(60_000);
  const box = world.machine("gpu-02");
  box.isolate();
  await clock.sleep(60_000);
  const first = await runtime.incidents.of("gpu-02");
  box.isolate(false);
  await clock.sleep(30_000);
  expect(await runtime.incidents.of("gpu-02")).toMatchObject({ id: first?.id, state: "closed" });
  expect((await events("node-ready")).filter((event) => event.data.machine === "gpu-02")).toHaveLength(1);
  box.isolate();
  await clock.sleep(60_000);
  expect(await lost()).toEqual(["gpu-02", "gpu-02"]);
  expect((await runtime.incidents.of("gpu-02"))?.id).not.toBe(first?.id);
});

test("a Node that reports itself not ready is sick, not lost", async () => {
  const { clock, world, lost, events } = await watching();
  await clock.sleep(60_000);
  world.machine("gpu-02").host.sick = "PLEG is not healthy";
  await clock.sleep(3_600_000);
  expect(await lost()).toEqual([]);
  expect((await events("node-sick")).map((event) => event.data)).toEqual([{ machine: "gpu-02", reason: "PLEG is not healthy" }]);
});

for (const sick of [undefined, "PLEG is not healthy"]) {
  test(`a stale lease alone does not make a Node lost that reports itself ${sick ? "unready" : "ready"}`, async () => {
    const { clock, world, lost } = await watching();
    await clock.sleep(60_000);
    Object.assign(world.machine("gpu-02").host, { leaseStuck: true, sick });
    await clock.sleep(600_000);
    expect(await lost()).toEqual([]);
  });
}

test("a machine that was gone before the watch began is listed, but not recovered", async () => {
  const time = createFakeTime();
  const world = createFakeWorld(time.clock(), { machines: rack });
  world.machine("gpu-02").hang();
  await time.clock().sleep(120_000);
  const { clock, lost, events, notes } = await watching({ time, world });
  await clock.sleep(3_600_000);
  expect(await lost()).toEqual([]);
  expect((await events("node-lost-before")).map((event) => event.data.machine)).toEqual(["gpu-02"]);
  expect(notes.join()).toContain("it stopped responding before Lightsout ever saw it healthy, so it is not recovered automatically");
});

test("a machine that was gone before the watch began and is meant to be off is not listed", async () => {
  const time = createFakeTime();
  const clock = time.clock();
  const world = createFakeWorld(clock, { machines: rack });
  const store = createMemoryStore({ clock });
  world.machine("gpu-02").press("off");
  await clock.sleep(120_000);
  const { events, runtime } = await watching({ time, world, store });
  await runtime.ledger.change("gpu-02", (now) => ({ ...now, want: "off" }));
  await clock.sleep(600_000);
  expect(await events("node-lost-before")).toEqual([]);
});

test("an API that does not answer makes no Node lost, and is reported once", async () => {
  const { clock, world, lost, events } = await watching();
  await clock.sleep(60_000);
  world.api.reachable = false;
  world.machine("gpu-02").hang();
  await clock.sleep(3_600_000);
  expect(await lost()).toEqual([]);
  world.api.reachable = true;
  await clock.sleep(graceMs - 5000);
  expect(await lost()).toEqual([]);
  await clock.sleep(10_000);
  expect(await lost()).toEqual(["gpu-02"]);
  expect((await events("cluster-seen")).map((event) => event.data.reachable)).toEqual([true, false, true]);
});

test("an API that fails and returns gives every Node a full grace period each time", async () => {
  const { clock, world, lost } = await watching();
  await clock.sleep(60_000);
  world.machine("gpu-02").hang();
  for (let flap = 0; flap < 10; flap += 1) {
    await clock.sleep(graceMs - 10_000);
    world.api.reachable = false;
    await clock.sleep(5000);
    world.api.reachable = true;
  }
  expect(await lost()).toEqual([]);
});

test("a process that was suspended gives every Node a new grace period", async () => {
  const { clock, time, world, lost, notes } = await watching();
  await clock.sleep(60_000);
  world.machine("gpu-02").isolate();
  const other = time.clock();
  clock.stop();
  await other.sleep(600_000);
  world.machine("gpu-02").isolate(false);
  clock.resume();
  await other.sleep(graceMs + 20_000);
  expect(await lost()).toEqual([]);
  expect(notes.join()).toContain("this process was stopped: the startup delay restarts");
});

test("a process that was suspended still finds lost machines, one grace period later", async () => {
  const { clock, time, world, lost } = await watching();
  await clock.sleep(60_000);
  const other = time.clock();
  clock.stop();
  world.machine("gpu-02").hang();
  await other.sleep(600_000);
  clock.resume();
  await other.sleep(graceMs - 5000);
  expect(await lost()).toEqual([]);
  await other.sleep(15_000);
  expect(await lost()).toEqual(["gpu-02"]);
});

test.each([1, 1000, 2000, 5000])("a grace period of %i ms finds a lost machine, also if checks come late", async (graceMs) => {
  const { clock, time, world, lost, notes } = await watching({ graceMs });
  const other = time.clock();
  await clock.sleep(60_000);
  world.machine("gpu-02").hang();
  for (let late = 0; late < 15; late += 1) {
    clock.stop();
    await other.sleep(3000);
    clock.resume();
    await other.sleep(500);
  }
  expect(await lost()).toEqual(["gpu-02"]);
  expect(notes.join()).not.toContain("the startup delay restarts");
});

test("a jump of the wall clock gives every Node a new grace period", async () => {
  const { clock, world, lost, notes } = await watching();
  await clock.sleep(60_000);
  world.machine("gpu-02").hang();
  await clock.sleep(graceMs - 5000);
  const honest = clock.now.bind(clock);
  Object.assign(clock, { now: () => honest() + 3_600_000 });
  await clock.sleep(10_000);
  expect(await lost()).toEqual([]);
  expect(notes.join()).toContain("the clock was changed");
  await clock.sleep(graceMs);
  expect(await lost()).toEqual(["gpu-02"]);
});

test("a machine that the ledger wants off is not lost", async () => {
  const { clock, world, lost, runtime, notes } = await watching();
  await clock.sleep(60_000);
  await runtime.ledger.change("gpu-02", (now) => ({ ...now, want: "off", by: "alice", why: "maintenance" }));
  world.machine("gpu-02").press("off");
  await clock.sleep(3_600_000);
  expect(await lost()).toEqual([]);
  expect(await runtime.incidents.of("gpu-02")).toBeUndefined();
  expect(notes.filter((note) => note.includes("requested power off"))).toEqual([
    "gpu-02 is down on purpose: alice requested power off (maintenance)",
  ]);
});

test("an order to switch it on makes no loss of a machine that was off on request, also where no worker has seen it off", async () => {
  const { clock, world, lost, runtime } = await watching();
  await clock.sleep(60_000);
  world.machine("gpu-02").press("off");
  await clock.sleep(10_000);
  // The worker that took the order has died before it stored the event.
  const order = { want: "on", event: "never-stored", since: new Date(clock.now()).toISOString() } as const;
  await runtime.ledger.change("gpu-02", (now) => ({ ...now, ...order, before: { want: "off", by: "alice" } }));
  await clock.sleep(600_000);
  expect(await lost()).toEqual([]);
});

test("a machine that sleeps or wakes is not lost, and the log does not say that somebody requested power off", async () => {
  const { clock, world, lost, runtime, notes } = await watching();
  await clock.sleep(60_000);
  await runtime.ledger.change("gpu-02", (now) => ({ ...now, want: "off", asleep: true }));
  world.machine("gpu-02").press("off");
  await clock.sleep(600_000);
  expect([await lost(), notes.filter((note) => note.includes("requested power off"))]).toEqual([[], []]);
});

test("a loss that the store did not accept is published again, and logged once", async () => {
  const time = createFakeTime();
  const clock = time.clock();
  const store = createMemoryStore({ clock });
  let away = false;
  const { append } = store.log;
  Object.assign(store.log, {
    append: async (...args: Parameters<typeof append>) => {
      if (away) throw new Error("no quorum");
      return append(...args);
    },
  });
  const { world, lost, notes } = await watching({ time, store });
  await clock.sleep(60_000);
  away = true;
  world.machine("gpu-02").hang();
  await clock.sleep(120_000);
  expect(await lost()).toEqual([]);
  expect(notes.filter((note) => note.includes("no quorum"))).toHaveLength(1);
  away = false;
  await clock.sleep(5000);
  expect(await lost()).toEqual(["gpu-02"]);
});

test("two watchers at the same time create one incident, one event and one run", async () => {
  const time = createFakeTime();
  const clock = time.clock();
  const store = createMemoryStore({ clock });
  const world = createFakeWorld(clock, { machines: rack });
  const first = await watching({ time, store, world });
  await clock.sleep(7000);
  await watching({ time, store, world });
  await clock.sleep(60_000);
  world.machine("gpu-02").hang();
  await clock.sleep(600_000);
  expect(await first.lost()).toEqual(["gpu-02"]);
  expect((await Array.fromAsync(first.worker.runs.newest())).filter((run) => run.key === "gpu-02")).toHaveLength(1);
  expect(await first.runtime.incidents.all()).toHaveLength(1);
});

test("a watcher that starts begins the next round of an open incident; two that start together begin only one", async () => {
  const time = createFakeTime();
  const clock = time.clock();
  const store = createMemoryStore({ clock });
  const world = createFakeWorld(clock, { machines: rack });
  const first = await watching({ time, store, world });
  await clock.sleep(60_000);
  world.machine("gpu-02").hang();
  await clock.sleep(800_000);
  expect(await first.lost()).toHaveLength(1);
  await Promise.all([watching({ time, store, world }), watching({ time, store, world })]);
  await clock.sleep(600_000);
  expect((await first.events("node-lost")).map((event) => event.data.round)).toEqual([1, 2]);
  expect((await Array.fromAsync(first.worker.runs.newest())).filter((run) => run.key === "gpu-02")).toHaveLength(2);
});

test("a watcher that starts closes the incident of a machine that has returned meanwhile", async () => {
  const time = createFakeTime();
  const clock = time.clock();
  const store = createMemoryStore({ clock });
  const world = createFakeWorld(clock, { machines: rack });
  const first = await watching({ time, store, world });
  await clock.sleep(60_000);
  await first.runtime.incidents.open("gpu-03", "lost while nobody watched", clock.now());
  const second = await watching({ time, store, world });
  await clock.sleep(60_000);
  expect(await second.runtime.incidents.of("gpu-03")).toMatchObject({ state: "closed" });
  expect(await second.lost()).toEqual([]);
});

test("a Node that belongs to no machine in the inventory is ignored", async () => {
  const time = createFakeTime();
  const clock = time.clock();
  const world = createFakeWorld(clock, { machines: rack });
  const { watch } = world.ports.cluster;
  Object.assign(world.ports.cluster, {
    watch: (onChange: Parameters<typeof watch>[0]) =>
      watch((picture) => onChange({ ...picture, changed: picture.changed.map(({ machine: _, ...node }) => node) })),
  });
  const { lost, events } = await watching({ time, world });
  await clock.sleep(60_000);
  world.machine("gpu-02").hang();
  await clock.sleep(600_000);
  expect([...(await lost()), ...(await events("node-ready")), ...(await events("node-lost-before"))]).toEqual([]);
});

/** A run that holds gpu-02, and this is its journal. */
async function held({ runtime, clock }: Awaited<ReturnType<typeof watching>>, ...facts: readonly Fact[]) {
  const subject = "power-cycle.r1";
  await runtime.claims.take("gpu-02", { run: "r1", function: "power-cycle", subject });
  const writer = { store: runtime.store, clock, worker: "w1", signal: new AbortController().signal };
  const journal = createJournal({ ...writer, run: "r1", subject, entries: [], last: 0 });
  for (const fact of facts) await journal.append(fact);
}

const cut: Fact = {
  is: "intent",
  step: "off",
  attempt: 1,
  machine: "gpu-02",
  verb: "force-off",
  settleMs: 90_000,
  before: "on",
  verdicts: [],
};

test("a machine that goes down while a run switches it is not lost, but it is if it stays down after the run releases it", async () => {
  const rig = await watching();
  const { clock, world, lost, runtime } = rig;
  await clock.sleep(60_000);
  await held(rig, cut, { is: "outcome", step: "off", attempt: 1, result: "done", seen: "off", position: 0 });
  world.machine("gpu-02").hang();
  await clock.sleep(600_000);
  expect(await lost()).toEqual([]);
  await runtime.claims.release("gpu-02", "r1");
  await clock.sleep(5000);
  expect(await lost()).toEqual(["gpu-02"]);
});

for (const [what, facts] of [
  ["did nothing to it", []],
  ["brought it back long ago", [cut, { is: "outcome", step: "off", attempt: 1, result: "done", seen: "off", position: 0 }]],
] as const) {
  test(`a machine is lost although a run holds it, if the run ${what}`, async () => {
    const rig = await watching();
    await held(rig, ...facts);
    await rig.clock.sleep(300_000);
    rig.world.machine("gpu-02").hang();
    await rig.clock.sleep(60_000);
    expect(await rig.lost()).toEqual(["gpu-02"]);
  });
}

/** Two processes, one after the other: gpu-02 hangs in the last seconds of the first. */
async function restarted(options: { pauseMs: number; meanwhile?: (rig: Awaited<ReturnType<typeof watching>>) => Promise<unknown> }) {
  // Like the real recovery, it declares an act. Only such a run is in the index before it starts, which a new watcher relies on.
  const functions = [{ ...witness(), acts: ["cordon"] }];
  const first = await watching({ functions });
  await first.clock.sleep(120_000);
  first.world.machine("gpu-02").hang();
  await first.clock.sleep(5000);
  await first.stop();
  await options.meanwhile?.(first);
  await first.clock.sleep(options.pauseMs);
  const second = await watching({ ...first, functions });
  await second.clock.sleep(120_000);
  return second;
}

test("a machine that dies while Lightsout restarts is lost", async () => {
  const { lost, runtime, events } = await restarted({ pauseMs: 30_000 });
  expect(await lost()).toEqual(["gpu-02"]);
  expect(await events("node-lost-before")).toEqual([]);
  expect(await runtime.incidents.of("gpu-02")).not.toHaveProperty("doubt");
});

test("the recovery of a machine that went down while no watcher ran for long asks first", async () => {
  const { lost, runtime } = await restarted({ pauseMs: 20 * 60_000 });
  expect(await lost()).toEqual(["gpu-02"]);
  expect((await runtime.incidents.of("gpu-02"))?.doubt).toMatch(
    /^Lightsout was not watching when it went down \(from .* to .*\): it may have been powered off/,
  );
});

test("the recovery of a machine that was healthy again after a time without a watcher does not ask", async () => {
  const first = await watching();
  await first.clock.sleep(120_000);
  await first.stop();
  await first.clock.sleep(3_600_000);
  const { clock, world, runtime } = await watching(first);
  await clock.sleep(60_000);
  world.machine("gpu-02").hang();
  await clock.sleep(60_000);
  expect(await runtime.incidents.of("gpu-02")).toMatchObject({ state: "open" });
  expect(await runtime.incidents.of("gpu-02")).not.toHaveProperty("doubt");
});

test("a healthy machine is written once, and the watch itself once a minute, however many watchers run", async () => {
  const time = createFakeTime();
  const store = createMemoryStore({ clock: time.clock() });
  const puts: string[] = [];
  const { put } = store.kv;
  Object.assign(store.kv, {
    put: (...given: Parameters<typeof put>) => {
      if (given[0] === "seen") puts.push(given[1]);
      return put(...given);
    },
  });
  const first = await watching({ time, store });
  await Promise.all([watching(first), watching(first)]);
  await first.clock.sleep(3_600_000);
  expect(puts.filter((key) => key.startsWith("healthy.")).length).toBeLessThanOrEqual(3 * rack.length);
  expect(puts.filter((key) => key === "watch.cluster").length).toBeLessThanOrEqual(65);
});

test("a machine is lost even if its Node is deleted right after it went down", async () => {
  const { clock, world, lost } = await watching();
  await clock.sleep(60_000);
  const box = world.machine("gpu-02");
  box.hang();
  await clock.sleep(45_000);
  box.node.exists = false;
  await clock.sleep(60_000);
  expect(await lost()).toEqual(["gpu-02"]);
});

test("a machine that went down is lost when the order to switch it off is withdrawn", async () => {
  const { clock, world, lost, runtime } = await watching();
  await clock.sleep(60_000);
  await runtime.ledger.change("gpu-02", (now) => ({ ...now, want: "off", event: "e1", before: {} }));
  world.machine("gpu-02").hang();
  await clock.sleep(120_000);
  expect(await lost()).toEqual([]);
  await runtime.ledger.change("gpu-02", ({ machine }) => ({ machine }));
  await clock.sleep(10_000);
  expect(await lost()).toEqual(["gpu-02"]);
  expect(await runtime.incidents.of("gpu-02")).not.toHaveProperty("doubt");
});

test("a machine that does not come back when it is wanted on again is lost, and its recovery asks first", async () => {
  const { clock, world, lost, runtime } = await watching();
  await clock.sleep(60_000);
  await runtime.ledger.change("gpu-02", (now) => ({ ...now, want: "off" }));
  world.machine("gpu-02").press("off");
  await clock.sleep(3_600_000);
  await runtime.ledger.change("gpu-02", (now) => ({ ...now, want: "on" }));
  await clock.sleep(120_000);
  expect(await lost()).toEqual(["gpu-02"]);
  expect((await runtime.incidents.of("gpu-02"))?.doubt).toContain("it went down while it was meant to be off");
});

/** A store that takes no event while `events` are away. */
function refusing(events: { readonly away: boolean }) {
  const time = createFakeTime();
  const store = createMemoryStore({ clock: time.clock() });
  const { append } = store.log;
  Object.assign(store.log, {
    append: (...given: Parameters<typeof append>) =>
      events.away && given[0] === "events" ? Promise.reject(new Error("away")) : append(...given),
  });
  return { time, store };
}

test("a return that arrives late does not close the incident of the next loss", async () => {
  const late: (() => void)[] = [];
  let isLate = false;
  const time = createFakeTime();
  const world = createFakeWorld(time.clock(), { machines: rack });
  const { cluster } = world.ports;
  // A process that was paused receives afterwards what the cluster sent meanwhile.
  const watch: typeof cluster.watch = (tell, ...more) =>
    cluster.watch((picture) => (isLate ? void late.push(() => tell(picture)) : tell(picture)), ...more);
  const first = await watching({ time, world: { ...world, ports: { ...world.ports, cluster: { ...cluster, watch } } } });
  const { clock, runtime, store } = first;
  await watching({ time, store, world });
  await clock.sleep(60_000);
  isLate = true;
  const box = world.machine("gpu-02");
  for (const isolated of [true, false, true]) {
    box.isolate(isolated);
    await clock.sleep(60_000);
  }
  const incident = await runtime.incidents.of("gpu-02");
  expect(incident).toMatchObject({ state: "open" });
  isLate = false;
  for (const tell of late) tell();
  await clock.sleep(5 * 60_000);
  expect(await runtime.incidents.of("gpu-02")).toMatchObject({ id: incident?.id, state: "open" });
});

test("a return that the store did not accept is published again, and the incident is closed", async () => {
  const events = { away: false };
  const { clock, world, runtime } = await watching(refusing(events));
  await clock.sleep(60_000);
  world.machine("gpu-02").isolate();
  await clock.sleep(60_000);
  events.away = true;
  world.machine("gpu-02").isolate(false);
  await clock.sleep(30_000);
  expect(await runtime.incidents.of("gpu-02")).toMatchObject({ state: "open" });
  events.away = false;
  await clock.sleep(10_000);
  expect(await runtime.incidents.of("gpu-02")).toMatchObject({ state: "closed" });
});

/** Recovers nothing, but holds its machine as a recovery does. */
const holding = (): FunctionSpec =>
  toyFunction(async ({ step }) => step.sleep("recover", "10m"), { id: "node-lost", on: nodeLost as never });

test("a loss during a recovery that another program requested opens an incident, but no second run", async () => {
  const { clock, world, worker, runtime } = await watching({ functions: [holding()] });
  await clock.sleep(60_000);
  await worker.accept({ type: "node-lost", data: { machine: "gpu-02" }, origin: "external", source: "monitoring" });
  world.machine("gpu-02").hang();
  await clock.sleep(60_000);
  expect(await runtime.incidents.of("gpu-02")).toMatchObject({ state: "open", round: 1 });
  await clock.sleep(900_000);
  expect(await Array.fromAsync(worker.runs.newest())).toHaveLength(1);
});

/** The machine is lost, comes back while the store takes no event, and is lost again before its return is recorded. */
async function backUnheard(functions: readonly FunctionSpec[], gone: number) {
  const events = { away: false };
  const scene = await watching({ ...refusing(events), functions });
  const { clock, world } = scene;
  await clock.sleep(60_000);
  world.machine("gpu-02").isolate();
  await clock.sleep(gone);
  events.away = true;
  world.machine("gpu-02").isolate(false);
  await clock.sleep(30_000);
  world.machine("gpu-02").isolate();
  await clock.sleep(60_000);
  events.away = false;
  await clock.sleep(10_000);
  return scene;
}

for (const [what, functions, gone] of [
  ["is over", [witness()], 900_000],
  ["is under way", [holding()], 400_000],
] as const) {
  test(`a machine that goes down again before its return was stored gets the next round of its incident, if its recovery ${what}`, async () => {
    const { clock, events, worker } = await backUnheard(functions, gone);
    await clock.sleep(900_000 - gone);
    expect((await events("node-lost")).map((event) => event.data.round)).toEqual([1, 2]);
    expect(await Array.fromAsync(worker.runs.newest())).toHaveLength(2);
  });
}

test("no other recovery begins after a person cancels one whose machine returned and went down again", async () => {
  const { clock, worker } = await backUnheard([holding()], 200_000);
  const [run] = await Array.fromAsync(worker.runs.newest());
  expect(run?.status).not.toBe("finished");
  const cancel = { type: "run-cancel-requested", data: { run: run?.run }, origin: "operator", source: "test", actor: "alice" } as const;
  await worker.accept(cancel);
  await clock.sleep(1_800_000);
  expect((await Array.fromAsync(worker.runs.newest())).map(({ reason }) => reason)).toEqual(["cancelled: by alice"]);
});

test("holds on Nodes are stored, also by the next process, and again after a release while the cluster did not answer", async () => {
  const first = await watching();
  const { world, clock, runtime, store, time, worker } = first;
  const { node } = world.machine("gpu-02");
  node.hold = { reason: "fans", until: "2026-02-01T00:00:00Z" };
  await clock.sleep(5000);
  expect(await runtime.settings.nodeHold("gpu-02")).toEqual(node.hold);
  expect(await runtime.settings.nodeHold("gpu-01")).toBeUndefined();

  world.api.reachable = false;
  await clock.sleep(5000);
  await worker.accept({ type: "hold-released", data: { scope: "machine", name: "gpu-02" }, origin: "operator", source: "test" });
  expect(await runtime.settings.nodeHold("gpu-02")).toBeUndefined();
  world.api.reachable = true;
  await clock.sleep(5000);
  expect(await runtime.settings.nodeHold("gpu-02")).toEqual(node.hold);

  await first.stop();
  node.hold = undefined;
  await watching({ time, store, world });
  await clock.sleep(5000);
  expect(await runtime.settings.nodeHold("gpu-02")).toBeUndefined();
});
