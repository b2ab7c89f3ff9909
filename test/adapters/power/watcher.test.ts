import { expect, onTestFinished, test } from "vitest";
import { powerController } from "#adapters/power/watcher.ts";
import { createMemoryStore, createWorker, type EventStore, type PowerSeen, powerKey, powerReadSince, runController } from "#events";
import { watcherOf } from "#events/store/leases.ts";
import { createFakeTime, createFakeWorld } from "#functions/testing/mod.ts";

async function watching(
  prepare: (world: ReturnType<typeof createFakeWorld>) => void = () => undefined,
  wrap: (store: EventStore) => EventStore = (store) => store,
  machines = ["gpu-01", "gpu-02"],
) {
  const clock = createFakeTime().clock();
  const memory = createMemoryStore({ clock });
  const store = wrap(memory);
  const world = createFakeWorld(clock, { machines });
  prepare(world);
  const notes: string[] = [];
  const worker = createWorker({
    site: "test",
    store,
    clock,
    functions: [],
    ports: {},
    guards: () => [],
    log: { fact: () => undefined, note: (_, message) => notes.push(message) },
  });
  const { runtime } = worker;
  /** Watches as the worker with this name, which has a lease from then on. */
  const watch = (name = "worker-1", { power } = world.ports, bmc = "first") => {
    void memory.kv.put("leases", name, {}, 0);
    return runController(
      runtime,
      powerController({ power, machines: () => machines, bmcOf: () => bmc, runtime: { ...runtime, worker: () => name } }),
    );
  };
  const stop = watch();
  onTestFinished(async () => {
    await stop();
    clock.kill();
  });
  const told = async () =>
    (await memory.log.read("events", ">")).map((record) => {
      const { type, data } = record.data as unknown as { type: string; data: { machine: string; state?: string } };
      return [type, data.machine, data.state].filter(Boolean).join(" ");
    });
  return { clock, memory, world, runtime, told, notes, stop, watch };
}

test("publishes nothing for the first known state", async () => {
  const { clock, told } = await watching();
  await clock.sleep(600_000);
  expect(await told()).toEqual([]);
});

test("publishes once that a machine is off although nobody requested it", async () => {
  const { clock, world, told, notes } = await watching();
  await clock.sleep(60_000);
  world.machine("gpu-02").press("off");
  await clock.sleep(1_200_000);
  expect(await told()).toEqual(["power-changed gpu-02 off", "machine-found-off gpu-02"]);
  expect(notes).toEqual(["gpu-02 powered off unexpectedly; someone may be working on it"]);
  world.machine("gpu-02").press("on");
  await clock.sleep(300_000);
  expect((await told()).slice(2)).toEqual(["power-changed gpu-02 on"]);
});

test("publishes a machine that is already off at the start", async () => {
  const { clock, told } = await watching((world) => world.machine("gpu-02").press("off"));
  await clock.sleep(600_000);
  expect(await told()).toEqual(["machine-found-off gpu-02"]);
});

test("publishes only the change for a requested power-off", async () => {
  const { clock, world, runtime, told } = await watching();
  await clock.sleep(60_000);
  await runtime.ledger.change("gpu-02", (now) => ({ ...now, want: "off" }));
  world.machine("gpu-02").press("off");
  await clock.sleep(600_000);
  expect(await told()).toEqual(["power-changed gpu-02 off"]);
});

test("publishes only the change if a run holds the machine", async () => {
  const { clock, world, runtime, told } = await watching();
  await clock.sleep(60_000);
  await runtime.claims.take("gpu-02", { run: "r", function: "node-lost", subject: "node-lost.r" });
  world.machine("gpu-02").press("off");
  await clock.sleep(600_000);
  expect(await told()).toEqual(["power-changed gpu-02 off"]);
});

test("keeps the last state of a silent BMC's machine, and logs the silence once until it answers again", async () => {
  const { clock, world, told, notes } = await watching();
  await clock.sleep(60_000);
  const box = world.machine("gpu-02");
  box.bmc.silent = true;
  box.press("off");
  await clock.sleep(1_200_000);
  expect(await told()).toEqual([]);
  expect(notes).toEqual(["cannot read the power state: gpu-02: state: no answer in 3 s"]);
  box.press("on");
  await clock.sleep(1);
  box.bmc.silent = false;
  await clock.sleep(300_000);
  expect(await told()).toEqual([]);
  expect(notes.at(-1)).toMatch(/^the power state of gpu-02 can be read again: /);
});

test("ignores a transitional state", async () => {
  const { clock, world, told } = await watching();
  await clock.sleep(60_000);
  world.machine("gpu-02").bmc.reads = { state: "unknown", raw: "PoweringOff" };
  await clock.sleep(600_000);
  world.machine("gpu-02").bmc.reads = undefined;
  await clock.sleep(600_000);
  expect(await told()).toEqual([]);
});

test("asks no BMC after it is stopped", async () => {
  const { clock, world, told, stop } = await watching();
  await clock.sleep(60_000);
  await stop();
  world.machine("gpu-02").press("off");
  await clock.sleep(600_000);
  expect(await told()).toEqual([]);
});

test("only one of three workers publishes a change that all of them see", async () => {
  const { clock, world, told, watch } = await watching();
  const others = [watch(), watch()];
  await clock.sleep(300_000);
  world.machine("gpu-02").press("off");
  await clock.sleep(1_200_000);
  expect(await told()).toEqual(["power-changed gpu-02 off", "machine-found-off gpu-02"]);
  for (const stop of others) await stop();
});

test("publishes nothing again after a restart, but the changes that happened in between", async () => {
  const { clock, world, told, stop, watch } = await watching((world) => world.machine("gpu-01").press("off"));
  await clock.sleep(300_000);
  expect(await told()).toEqual(["machine-found-off gpu-01"]);
  await stop();
  world.machine("gpu-02").press("off");
  await clock.sleep(3_600_000);
  const again = watch();
  await clock.sleep(600_000);
  expect((await told()).slice(1)).toEqual(["power-changed gpu-02 off", "machine-found-off gpu-02"]);
  await again();
});

test("publishes a change at the next poll if the worker died before it could publish it", async () => {
  let dead = false;
  const { clock, world, told, stop, watch } = await watching(undefined, (store) => ({
    ...store,
    log: { ...store.log, append: (...given) => (dead ? Promise.reject(new Error("gone")) : store.log.append(...given)) },
  }));
  await clock.sleep(300_000);
  dead = true;
  world.machine("gpu-02").press("off");
  await clock.sleep(150_000);
  await stop();
  dead = false;
  expect(await told()).toEqual([]);
  const again = watch();
  await clock.sleep(600_000);
  expect(await told()).toEqual(["power-changed gpu-02 off", "machine-found-off gpu-02"]);
  await again();
});

test("live workers share the machines, and the last one polls all of them", async () => {
  const { clock, memory, world, stop, watch } = await watching();
  await stop();
  const asked: string[] = [];
  const asking = (name: string) => ({
    ...world.ports,
    power: {
      of(machine: string) {
        const power = world.ports.power.of(machine);
        const state = async (signal?: AbortSignal) => {
          asked.push(`${machine} by ${name}`);
          return power.state(signal);
        };
        return { ...power, state };
      },
    },
  });
  const names = ["worker-1", "worker-2", "worker-3"];
  const stops = names.map((name) => watch(name, asking(name)));
  await clock.sleep(200_000);
  asked.splice(0);
  await clock.sleep(600_000);
  const owners = new Map(["gpu-01", "gpu-02"].map((machine) => [machine, watcherOf(machine, names)]));
  expect(new Set(asked)).toEqual(new Set([...owners].map(([machine, owner]) => `${machine} by ${owner}`)));
  for (const [index, name] of names.entries()) {
    if (name === "worker-1") continue;
    await stops[index]?.();
    await memory.kv.delete("leases", name, (await memory.kv.get("leases", name))?.revision ?? 0);
  }
  await clock.sleep(120_000);
  asked.splice(0);
  await clock.sleep(120_000);
  expect(new Set(asked)).toEqual(new Set(["gpu-01 by worker-1", "gpu-02 by worker-1"]));
  await stops[0]?.();
});

test("each machine has one watcher, and every worker has about the same number of machines", () => {
  const workers = ["a", "b", "c"].map((name) => `${name}2f0c1de-7a52-4ef1-9d1b-0c3a5be1f${name}42`);
  const machines = Array.from({ length: 3000 }, (_, index) => `gpu-${index}`);
  const shares = Map.groupBy(machines, (machine) => watcherOf(machine, workers));
  for (const worker of workers) expect(shares.get(worker)?.length).toSatisfy((count: number) => count > 900 && count < 1100);
  const [gone, ...left] = workers;
  for (const machine of machines) {
    const before = watcherOf(machine, workers);
    if (before !== gone) expect(watcherOf(machine, left)).toBe(before);
  }
});

test("stores the identity that the BMC reports, and when it was read", async () => {
  const { clock, memory, world } = await watching();
  await clock.sleep(300_000);
  const seen = (await memory.kv.get("seen", powerKey("gpu-01")))?.value as unknown as PowerSeen;
  expect(seen).toMatchObject({ state: "on", bmc: { identity: await world.ports.power.of("gpu-01").identity() } });
  expect(seen.bmc?.can).toContain("prove-off");
  expect(clock.now() - Date.parse((await powerReadSince(memory)) ?? "")).toBeLessThan(100_000);
});

test("reads the identity again when another BMC is configured for the machine, but not after every restart", async () => {
  const { clock, memory, stop, watch, world } = await watching();
  await clock.sleep(10_000);
  await stop();
  const swapped = { ...world.ports, power: { of: () => world.ports.power.of("gpu-02") } };
  const identityWith = async (bmc: string) => {
    const stop = watch("worker-1", swapped, bmc);
    await clock.sleep(10_000);
    await stop();
    return ((await memory.kv.get("seen", powerKey("gpu-01")))?.value as PowerSeen | undefined)?.bmc?.identity;
  };
  expect(await identityWith("first")).toEqual(await world.ports.power.of("gpu-01").identity());
  expect(await identityWith("second")).toEqual(await world.ports.power.of("gpu-02").identity());
});

test("the readings do not count as fresh while a change cannot be stored, or while a worker has not read its machines", async () => {
  let isFull = false;
  const { clock, memory, world } = await watching(undefined, (store) => ({
    ...store,
    kv: {
      ...store.kv,
      put: (...put) => (isFull && put[1] === powerKey("gpu-02") ? Promise.reject(new Error("full")) : store.kv.put(...put)),
    },
  }));
  const ageAfter = async (ms: number) => {
    await clock.sleep(ms);
    return clock.now() - Date.parse((await powerReadSince(memory)) ?? "");
  };
  await clock.sleep(100_000);
  isFull = true;
  world.machine("gpu-02").press("off");
  expect(await ageAfter(600_000)).toBeGreaterThanOrEqual(600_000);
  isFull = false;
  expect(await ageAfter(100_000)).toBeLessThan(100_000);

  const revision = (await memory.kv.put("leases", "hangs", {}, 0)) ?? 0;
  expect(await ageAfter(600_000)).toBeGreaterThanOrEqual(600_000);
  await memory.kv.delete("leases", "hangs", revision);
  expect(await ageAfter(100_000)).toBeLessThan(100_000);
  await memory.kv.delete("leases", "worker-1", (await memory.kv.get("leases", "worker-1"))?.revision ?? 0);
  expect(await ageAfter(600_000)).toBeGreaterThanOrEqual(600_000);
});

test("a hundred BMCs that never answer delay no other, and none is asked twice at a time", async () => {
  const machines = Array.from({ length: 101 }, (_, index) => `m${index}`);
  const { clock, stop, told, watch, world } = await watching(undefined, undefined, machines);
  await clock.sleep(10_000);
  await stop();
  let asked = 0;
  const state = async (signal?: AbortSignal) => {
    asked += 1;
    await clock.sleep(3_600_000, signal);
    throw new Error("no answer");
  };
  const of = (machine: string) => ({ ...world.ports.power.of(machine), ...(machine !== "m100" && { state }) });
  onTestFinished(watch("worker-1", { ...world.ports, power: { of } }));
  // After five minutes a reading counts as hung, and is aborted and repeated.
  await clock.sleep(200_000);
  world.machine("m100").press("off");
  await clock.sleep(70_000);
  expect([asked, await told()]).toEqual([100, ["power-changed m100 off", "machine-found-off m100"]]);
});

test("a large fleet has its power read in the first round and its identities in the next ones, with one write for each", async () => {
  const machines = Array.from({ length: 2600 }, (_, index) => `m${index}`);
  const { clock, memory } = await watching(undefined, undefined, machines);
  const writes: string[] = [];
  await memory.kv.watch("seen", (key) => writes.push(key));
  const known = async () => {
    const seen = (await memory.kv.list("seen")).map(({ value }) => value as unknown as PowerSeen);
    return { states: seen.filter(({ state }) => state === "on").length, identities: seen.filter(({ bmc }) => bmc).length };
  };
  await clock.sleep(50_000);
  expect(await known()).toEqual({ states: 2600, identities: 1300 });
  await clock.sleep(50_000);
  expect(await known()).toEqual({ states: 2600, identities: 2600 });
  expect(writes.filter((key) => key === powerKey("m2000"))).toHaveLength(2);
});

test("with 10,000 serving machines, a round reads a quarter of the BMCs, and each within 270 seconds", async () => {
  const clock = createFakeTime({ turns: 0 }).clock();
  onTestFinished(clock.kill);
  const store = createMemoryStore({ clock });
  const { runtime } = createWorker({ site: "test", store, clock, functions: [], ports: {}, guards: () => [] });
  await store.kv.put("leases", "me", {}, 0);
  const machines = Array.from({ length: 10_000 }, (_, index) => `m${index}`);
  const readAt = new Map();
  let [readings, longestMs] = [0, 0];
  const of = (machine) => ({
    async state() {
      readings += 1;
      longestMs = Math.max(longestMs, clock.mono() - (readAt.get(machine) ?? 0));
      readAt.set(machine, clock.mono());
      return { state: "on", raw: "On" };
    },
    identity: async () => ({ uuids: [] }),
    capabilities: async () => new Set(),
  });
  const options = { power: { of }, machines: () => machines, readServing: async () => () => true };
  runController(runtime, powerController({ ...options, runtime: { ...runtime, worker: () => "me" } }));
  await clock.sleep(270_000);
  readings = 0;
  await clock.sleep(300_000);
  expect(readings).toBeLessThanOrEqual(15_000);
  expect(Math.max(longestMs, clock.mono() - Math.min(...readAt.values()))).toBeLessThanOrEqual(270_000);
});
