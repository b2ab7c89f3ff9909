import { expect, test } from "vitest";
import { createBus, type EventStore, stableId, upgradeRequested } from "#events";
import type { ChildRuns } from "#functions/shared/fleet/child-runs.ts";
import { noChildRuns } from "#functions/testing/memory-ports.ts";
import { crashEverywhere, createFakeWorld, type FakeWorld } from "#functions/testing/mod.ts";
import rollout from "#functions/upgrade/rollout.ts";
import { agreeing, notTheSameLookAgain } from "../everywhere.ts";

const to = "v1.14.0";
const names = ["cp-01", "cp-02", "cp-03"];

interface Scene {
  readonly world: FakeWorld;
  readonly store: EventStore;
  readonly childRuns: ChildRuns;
}

/** Every machine that is asked to is brought to its version at once, by a run that is not shown. */
const childRunsOf = (world: FakeWorld, store: EventStore): ChildRuns => ({
  ...noChildRuns,
  idOf: () => "child",
  async ended(by, emitted) {
    const bus = createBus(store, [upgradeRequested]);
    for (const { name, system } of world.machines()) {
      const asked = (await bus.since(upgradeRequested, name, 0)).find(({ event }) => event.id === stableId(by, emitted));
      if (!asked) continue;
      system.running = { schematic: system.running?.schematic, version: asked.event.data.version ?? "" };
      return { run: `upgrade-${name}`, status: "ok", reason: "ok" };
    }
    return undefined;
  },
});

test("rollout side by side, worker killed at every point: each machine is ordered once, and two at a time at most", async () => {
  const workers = ["w-1", "w-2", "w-3", "w-4"];
  const takesMs = 12_000;
  const histories = await crashEverywhere<Scene>(
    rollout,
    {
      world(clock, store) {
        const world = createFakeWorld(clock, { machines: workers });
        world.policy.upgrade = { ...world.policy.upgrade, soak: "1s", maxUnavailable: 2 };
        const quick = childRunsOf(world, store);
        const ended: ChildRuns["ended"] = async (by, emitted, event) => {
          const [order] = await createBus(store, [upgradeRequested]).since(upgradeRequested, emitted.replace("upgrade ", ""), 0);
          return order && clock.now() >= order.received + takesMs ? quick.ended(by, emitted, event) : undefined;
        };
        return { world, store, childRuns: { ...quick, ended } };
      },
      ports: ({ world, childRuns }) => ({ ...world.ports, childRuns }),
      data: { version: to },
      meanwhile: agreeing,
    },
    ({ status }) => expect(status).toBe("ok"),
    { how: "crash", at: notTheSameLookAgain(1) },
  );
  const atOnce = new Set<number>();
  for (const { hit, world } of histories) {
    const orders = await Promise.all(workers.map((name) => createBus(world.store, [upgradeRequested]).since(upgradeRequested, name, 0)));
    expect(
      orders.map((events) => new Set(events.map(({ event }) => event.id)).size),
      hit?.label,
    ).toEqual([1, 1, 1, 1]);
    const times = orders.map(([first]) => first.received);
    for (const time of times) atOnce.add(times.filter((other) => other <= time && time < other + takesMs).length);
  }
  expect(Math.max(...atOnce)).toBe(2);
});

test.each(["crash", "stop"] as const)(
  "rollout, worker hit at every point by a %s: every machine is upgraded once, in order, after one approval",
  async (how) => {
    const histories = await crashEverywhere<Scene>(
      rollout,
      {
        world(clock, store) {
          const machines = names.map((name) => ({ name, role: "control-plane" as const }));
          const world = createFakeWorld(clock, { machines, etcd: true });
          return { world, store, childRuns: childRunsOf(world, store) };
        },
        ports: ({ world, childRuns }) => ({ ...world.ports, childRuns }),
        data: { version: to },
        meanwhile: agreeing,
      },
      ({ status, journal, world: { world } }) => {
        expect(status).toBe("ok");
        expect(journal.filter((entry) => entry.is === "asked")).toHaveLength(1);
        expect(world.machines().map(({ system }) => system.running?.version)).toEqual(names.map(() => to));
      },
      { how, at: notTheSameLookAgain(2) },
    );
    expect(histories.length).toBeGreaterThan(40);
    for (const { hit, world } of histories) {
      const bus = createBus(world.store, [upgradeRequested]);
      const asked = await Promise.all(names.map((name) => bus.since(upgradeRequested, name, 0)));
      // If it is emitted again after two minutes, it is the same event and has the same run.
      for (const events of asked) expect(new Set(events.map(({ event }) => event.id)).size, hit?.label).toBe(1);
      const order = asked.map(([first], index) => ({ name: names[index], at: first?.position ?? 0 })).sort((a, b) => a.at - b.at);
      expect(
        order.map(({ name }) => name),
        hit?.label,
      ).toEqual(names);
    }
  },
);
