import { expect, test } from "vitest";
import { createLedger, createMemoryStore, createRuns, createWorker, type EventStore, type FunctionSpec, type GuardSources } from "#events";
import lateReturn from "#functions/recovery/late-return.ts";
import makeRoom from "#functions/scaling/make-room.ts";
import { createCapacity } from "#functions/scaling/planner/capacity.ts";
import scaleUp from "#functions/scaling/scale-up.ts";
import sleep from "#functions/scaling/sleep.ts";
import wake from "#functions/scaling/wake.ts";
import { createChildRuns } from "#functions/shared/fleet/child-runs.ts";
import { createRestrictions } from "#functions/shared/fleet/restrictions.ts";
import { createScaleRecords } from "#functions/shared/records/scaling.ts";
import { crashEverywhere, createFakeWorld, type FakeClock, type FakeWorld } from "#functions/testing/mod.ts";
import { devices, notTheSameLookAgain } from "../everywhere.ts";
import { guardsOf } from "../rig.ts";
import { blockPod, move } from "./blocked-site.ts";
import { alike, scaleOf } from "./site.ts";

const machine = "gpu-1";

/** The ports and guards of one worker. Its capacity port uses the worker's own store, so a worker is also hit between two of its writes. */
function partsOf(world: FakeWorld, store: EventStore, clock: FakeClock) {
  const childRuns = createChildRuns({
    site: "test",
    runs: createRuns(store),
    store,
    functionOf: () => ({ id: "wake" }),
    now: () => clock.now(),
  });
  const restrictions = createRestrictions({ store, inventory: world.ports.inventory, now: () => clock.now() });
  const ports = { ...world.ports, childRuns, restrictions, capacity: { ...world.ports.capacity } };
  const guards = ({ runtime }: Pick<GuardSources, "runtime">) => {
    const sources = { runtime, ports, stopFile: () => undefined };
    Object.assign(ports.capacity, createCapacity(sources, { needsDrills: false }));
    return guardsOf(runtime, { ports });
  };
  return { ports, guards };
}

async function createScene(clock: FakeClock, asleep: readonly string[]) {
  const store = createMemoryStore({ clock });
  const world = createFakeWorld(clock, { machines: alike(2) });
  world.policy.scale = scaleOf();
  world.api.watchMs = 10_000;
  for (const { host, node } of world.machines()) {
    Object.assign(host, { bootMs: 4000, readyMs: 0 });
    node.labels.team = "vision";
  }
  await world.ports.scheduling.watch(() => undefined);
  if (asleep.length === 0) return { store, world };
  const worker = createWorker({ site: "test", store, clock, functions: [sleep], ...partsOf(world, store, clock) });
  await worker.start();
  for (const machine of asleep) await worker.accept({ type: "sleep-requested", data: { machine }, origin: "operator", source: "test" });
  await clock.sleep(20_000);
  await worker.stop();
  return { store, world };
}

interface Story {
  readonly spec: FunctionSpec;
  readonly data: unknown;
  /** Where the worker is hit. Default: at every point. */
  readonly at?: RegExp;
  readonly asleep?: readonly string[];
  readonly prepare?: (world: FakeWorld, store: EventStore, clock: FakeClock) => unknown;
}

/** Hits the worker at every point, and returns how each history has left the site. */
async function everywhere({ asleep = [], at, data, prepare, spec }: Story, device: keyof typeof devices, how: "crash" | "stop") {
  let scene: Awaited<ReturnType<typeof createScene>>;
  let parts: ReturnType<typeof partsOf>;
  const histories = await crashEverywhere(
    spec,
    {
      async store(clock) {
        scene = await createScene(clock, asleep);
        for (const { bmc } of scene.world.machines()) Object.assign(bmc, devices[device]);
        await prepare?.(scene.world, scene.store, clock);
        return scene.store;
      },
      world: () => scene,
      ports({ store, world }, clock) {
        parts = partsOf(world, store, clock);
        return parts.ports;
      },
      guards: (runtime) => parts.guards({ runtime }),
      others: spec === scaleUp ? [wake] : [],
      data,
    },
    ({ world }) => expect(world.world.violations()).toEqual([]),
    { how, at: at ? ({ label }) => at.test(label) : notTheSameLookAgain(1, /after .*append|put/) },
  );
  expect(histories.length).toBeGreaterThan(20);
  return Array.fromAsync(histories, async ({ hit, reason, status, world: { store, world } }) => {
    const { asked, did, node, power, writes } = world.machine(machine);
    const { asleep = false, quarantine } = await createLedger(store).of(machine);
    return {
      ...{ status, asleep, quarantine, power: asked() ?? power(), where: `hit ${hit?.index} ${hit?.label}, ended ${status}: ${reason}` },
      pods: world.machines().map(({ pods }) => pods.map(({ name }) => name)),
      isSaved: (await createScaleRecords(store).learned(machine)).sleep !== undefined,
      node: node.exists && { cordoned: node.unschedulable, team: node.labels.team },
      ons: world.machines().flatMap(({ writes }) => writes.filter(({ verb }) => verb === "power-on")).length,
      offs: did.shutdown + writes.filter(({ verb }) => verb !== "power-on").length,
    };
  });
}

const serves = { power: "on", asleep: false, isSaved: false, quarantine: undefined, node: { cordoned: false, team: "vision" } };
const sleeps = { power: "off", asleep: true, isSaved: true, quarantine: undefined, node: false };

test.each([
  ["honest", "stop"],
  ["lying", "crash"],
  ["answer-losing", "crash"],
] as const)("wake, %s BMC, %s at every point: the machine is switched on once, and serves", async (device, how) => {
  for (const end of await everywhere({ spec: wake, data: { machine }, asleep: [machine] }, device, how))
    expect(end, end.where).toMatchObject({ ...serves, status: "ok", ons: 1 });
});

test.each([
  ["honest", "stop"],
  ["lying", "crash"],
  ["answer-losing", "crash"],
] as const)("sleep, %s BMC, %s at every point: the machine is shut down once, or a person is asked", async (device, how) => {
  // The BMC gets the request only if Talos would not obey.
  const prepare = (world: FakeWorld) => {
    const reader = { ...world.ports.talos.credential(), roles: ["os:reader"] };
    if (device !== "honest") world.ports.talos.credential = () => reader;
  };
  const ends = await everywhere({ spec: sleep, data: { machine }, prepare }, device, how);
  expect(ends[0]?.status).toBe("ok");
  for (const end of ends) {
    const unsent = { power: "on", offs: 0, node: { cordoned: true } };
    expect(end, end.where).toMatchObject(end.status === "parked" ? unsent : { ...sleeps, status: "ok", offs: 1 });
  }
});

test.each(["crash", "stop"] as const)("a sleep that a late pod calls off, %s at every point: the machine serves", async (how) => {
  const prepare = (world: FakeWorld) => {
    const { scheduling } = world.ports;
    const { saveNode } = scheduling;
    scheduling.saveNode = async (name) => {
      world.machine(name).pods = [{ name: "debug" }];
      return saveNode(name);
    };
  };
  for (const end of await everywhere({ spec: sleep, data: { machine }, prepare }, "honest", how))
    expect(end, end.where).toMatchObject({ ...serves, status: "refused", offs: 0 });
});

test.each(["crash", "stop"] as const)("scale-up, %s at every point: one of two sleepers is woken", async (how) => {
  for (const end of await everywhere({ spec: scaleUp, data: { pool: "workers", add: 1 }, asleep: [machine, "gpu-2"] }, "honest", how))
    expect(end, end.where).toMatchObject({ ...serves, status: "ok", ons: 1 });
});

test("late-return, crash after every write: a sleeper whose wake has timed out serves", async () => {
  const prepare = async (world: FakeWorld, store: EventStore, clock: FakeClock) => {
    const { sleep: saved } = await createScaleRecords(store).learned(machine);
    await world.ports.scheduling.restoreNode(machine, saved.node);
    world.machine(machine).press("on");
    await clock.sleep(10_000);
    const quarantine = { run: "earlier", reason: "timed out", since: "2026-01-01T00:00:00Z" };
    await createLedger(store).change(machine, (entry) => ({ ...entry, quarantine }));
  };
  const data = { machine, recovery: "earlier", bootBefore: "earlier", systemBefore: null };
  for (const end of await everywhere(
    { spec: lateReturn, at: /^after .*(append|put)/, data, prepare, asleep: [machine] },
    "honest",
    "crash",
  ))
    expect(end, end.where).toMatchObject({ ...serves, status: "ok", ons: 0 });
});

test.each(["crash", "stop"] as const)(
  "make-room, %s at every point and a lost answer: the pod moves once, and no cordon stays",
  async (how) => {
    const prepare = async (world: FakeWorld, store: EventStore) => {
      world.policy.scale = scaleOf({ drain: true });
      await blockPod(world, machine);
      const cause = "default/Deployment/train";
      await createScaleRecords(store).changeDemand(cause, () => ({ cause, since: 0 }));
      const { evict } = world.ports.cluster;
      let calls = 0;
      world.ports.cluster.evict = async (name, pod) => (await evict(name, pod)) ?? (++calls === 1 ? "the API did not respond" : undefined);
    };
    for (const end of await everywhere({ spec: makeRoom, data: { machine, ...move }, prepare }, "honest", how))
      expect(end, end.where).toMatchObject({ ...serves, status: "ok", offs: 0, pods: [["train-0"], ["web-0"]] });
  },
);
