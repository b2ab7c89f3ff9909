import { expect, test } from "vitest";
import {
  type Clock,
  type CloudEvent,
  componentUpgradeRequested,
  controlPlaneLost,
  createLedger,
  createMemoryStore,
  drillRequested,
  type EventStore,
  type FunctionSpec,
  powerOnRequested,
  recoveryRequested,
  stableId,
} from "#events";
import quorumLost from "#functions/control-plane/quorum-lost.ts";
import drillEach from "#functions/power/drill-each.ts";
import recoverEach from "#functions/recovery/recover-each.ts";
import type { ChildRuns } from "#functions/shared/fleet/child-runs.ts";
import { createRestrictions } from "#functions/shared/fleet/restrictions.ts";
import { createShed } from "#functions/shared/fleet/shed.ts";
import { crashEverywhere, createFakeWorld, type FakeWorld, type History } from "#functions/testing/mod.ts";
import kubernetesUpgrade from "#functions/upgrade/kubernetes-upgrade.ts";
import coldStart from "#functions/ups/cold-start.ts";
import { lostQuorum } from "../../control-plane/outage.ts";
import { agreeing, notTheSameLookAgain } from "../../everywhere.ts";
import { guardsOf } from "../../rig.ts";

/** A child run: what it did, and when it began and ended. */
interface Handed {
  readonly id: string;
  readonly what: string;
  readonly at: number;
  readonly endsAt: number;
}

interface Scene {
  readonly world: FakeWorld;
  readonly store: EventStore;
  readonly handed: Handed[];
}

const workMs = 20_000;

/** Simulates the workers of child runs: each stored event is processed once, which takes a while. */
function childRunsOf(scene: Scene, clock: Clock, work: (data: Record<string, string>) => string): ChildRuns {
  return {
    agreed: async () => undefined,
    heldBy: async () => undefined,
    isTurnOf: async () => true,
    idOf: () => "child",
    async ended(by, emitted) {
      const id = stableId(by, emitted);
      const events = (await scene.store.log.read("events", ">")).map(({ data }) => data as unknown as CloudEvent<Record<string, string>>);
      const event = events.find((one) => one.id === id);
      if (!event) return undefined;
      let mine = scene.handed.find((one) => one.id === id);
      if (!mine) {
        mine = { id, what: work(event.data), at: clock.mono(), endsAt: clock.mono() + workMs };
        scene.handed.push(mine);
      }
      return clock.mono() < mine.endsAt ? undefined : { run: id, status: "ok", reason: "ok" };
    },
  };
}

interface Story {
  readonly spec: FunctionSpec;
  readonly data: unknown;
  readonly type: string;
  readonly world: (clock: Clock) => FakeWorld;
  /** Does what an event asks for, and says what that was. */
  readonly work: (data: Record<string, string>, world: FakeWorld, clock: Clock) => string;
  readonly expected: readonly string[];
}

const names = ["ssd-01", "cp-01", "gpu-01"];
const role = (name: string) => (name.startsWith("cp") ? ("control-plane" as const) : ("worker" as const));
const version = "v1.36.9";

const blackout: Story = {
  spec: coldStart,
  data: {},
  type: powerOnRequested.type,
  world(clock) {
    const machines = names.map((name) => ({ name, role: role(name), pool: name.startsWith("ssd") ? "storage" : "rest", off: true }));
    const world = createFakeWorld(clock, { machines, etcd: true });
    world.policy.coldStart = { pools: ["storage"], stagger: "15s" };
    return world;
  },
  work({ machine = "" }, world) {
    const etcd = world.etcd.quorate() ? "with etcd" : "without etcd";
    world.machine(machine).press("on", 1000);
    return `${machine} ${etcd}`;
  },
  expected: ["ssd-01 without etcd", "cp-01 without etcd", "gpu-01 with etcd"],
};

test("cold-start, worker killed at every point: a request that is no longer needed is withdrawn, and starts nothing", async () => {
  const world = (clock: Clock) => {
    const fake = createFakeWorld(clock, { machines: [{ name: "gpu-01", off: true }] });
    void clock.sleep(300_000).then(() => fake.machine("gpu-01").press("on"));
    return fake;
  };
  const scenario = { world, ports: ({ ports }) => ports, guards: guardsOf, data: {} };
  const histories = await crashEverywhere(coldStart, scenario, () => undefined, { at: notTheSameLookAgain() });
  expect(histories.length).toBeGreaterThan(5);
  for (const { reason, status } of histories) expect([status, reason]).toEqual(["ok", "the machines were powered on meanwhile"]);
});

test("cold-start, worker killed at every point: it fails if it has started none of the machines that are needed", async () => {
  const world = (clock: Clock, store: EventStore) => {
    const fake = createFakeWorld(clock, { machines: [{ name: "gpu-01", off: true }] });
    const restrictions = { ...fake.ports.restrictions, whyLeftAlone: async () => "held by alice" };
    return { ...fake, store, ports: { ...fake.ports, restrictions } };
  };
  const scenario = { world, ports: ({ ports }) => ports, guards: guardsOf, data: {}, meanwhile: agreeing };
  for (const { reason, status } of await crashEverywhere(coldStart, scenario, () => undefined, { at: notTheSameLookAgain() }))
    expect([status, reason]).toEqual(["failed", expect.stringContaining("still down: gpu-01 (held by alice)")]);
});

test("cold-start, worker killed at every point: a battery shutdown ends after the approval, and before its machine is started", async () => {
  const machine = "gpu-01";
  const world = (clock: Clock, store: EventStore) => {
    const [fake, records, now] = [
      createFakeWorld(clock, { machines: [{ name: machine, off: true }] }),
      createMemoryStore({ clock }),
      () => clock.now(),
    ];
    const [shed, restrictions] = [createShed(records, now), createRestrictions({ store: records, inventory: fake.ports.inventory, now })];
    void shed.begin({ machine, reason: "on battery" });
    const eventsAtEnds = [];
    const end = async () => {
      eventsAtEnds.push((await store.log.read("events", ">")).map(({ data }) => data.type));
      await shed.end(machine);
    };
    return {
      world: fake,
      store,
      handed: [],
      eventsAtEnds,
      ledger: createLedger(records),
      own: { restrictions, shed: { ...shed, end } },
    };
  };
  const ports = (scene, clock: Clock) => ({
    ...scene.world.ports,
    ...scene.own,
    childRuns: childRunsOf(scene, clock, (data) => blackout.work(data, scene.world, clock)),
  });
  const scenario = { world, ports, guards: (runtime, scene) => guardsOf(runtime, scene.world), data: {}, meanwhile: agreeing };
  const histories = await crashEverywhere(coldStart, scenario, () => undefined, { at: notTheSameLookAgain() });
  // A crash before the step is journaled repeats the step.
  expect(Math.max(...histories.map(({ world: scene }) => scene.eventsAtEnds.length))).toBe(2);
  for (const { hit, status, world: scene } of histories) {
    expect([status, scene.handed.length], hit?.label).toEqual(["ok", 1]);
    expect(scene.eventsAtEnds[0], hit?.label).toContain("approval-decided");
    expect(scene.eventsAtEnds.flat(), hit?.label).not.toContain(powerOnRequested.type);
    expect(await scene.ledger.of(machine), hit?.label).not.toHaveProperty("shed");
  }
});

const kubernetes: Story = {
  spec: kubernetesUpgrade,
  data: { version },
  type: componentUpgradeRequested.type,
  world: (clock) => createFakeWorld(clock, { machines: ["cp-01", "gpu-01"].map((name) => ({ name, role: role(name) })) }),
  work({ component = "", machine = "" }, world, clock) {
    const { system } = world.machine(machine);
    system.configuration = system.configuration?.replace(new RegExp(`^${component}: .*$`, "m"), `${component}: ${version}`);
    system.configuredAt = clock.mono();
    return `${component} ${machine}`;
  },
  expected: [
    ...["kube-apiserver cp-01", "kube-controller-manager cp-01", "kube-scheduler cp-01", "kube-proxy cp-01"],
    ...["kubelet cp-01", "kubelet gpu-01"],
  ],
};

const lost: Story = {
  spec: recoverEach,
  data: { machines: ["gpu-01", "cp-01"] },
  type: recoveryRequested.type,
  world: (clock) => createFakeWorld(clock, { machines: names }),
  work: ({ machine = "" }) => machine,
  expected: ["gpu-01", "cp-01"],
};

const drills: Story = {
  ...lost,
  spec: drillEach,
  data: { machines: ["gpu-01", "ssd-01"] },
  type: drillRequested.type,
  expected: ["gpu-01", "ssd-01"],
};

const quorum: Story = {
  ...lost,
  spec: quorumLost,
  data: lostQuorum("cp-01", "cp-02"),
  type: controlPlaneLost.type,
  world(clock) {
    const world = createFakeWorld(clock, { machines: ["cp-01", "cp-02", "cp-03"].map((name) => ({ name, role: role(name) })), etcd: true });
    for (const name of ["cp-01", "cp-02"]) world.machine(name).hang();
    return world;
  },
  expected: ["cp-01", "cp-02"],
};

for (const story of [blackout, kubernetes, lost, drills, quorum]) {
  for (const how of ["crash", "stop"] as const) {
    test(`${story.spec.id}, worker ${how === "crash" ? "killed" : "stopped"} at every point: everything is done once, in order, and only after a person has agreed`, async () => {
      const histories = await everywhere(story, how);
      expect(histories.length).toBeGreaterThan(20);
      for (const history of histories) await check(story, history);
    });
  }
}

async function everywhere({ spec, data, work, world }: Story, how: "crash" | "stop"): Promise<History<Scene>[]> {
  return crashEverywhere<Scene>(
    spec,
    {
      world: (clock, store) => ({ world: world(clock), store, handed: [] }),
      ports: (scene, clock) => ({
        ...scene.world.ports,
        childRuns: childRunsOf(scene, clock, (asked) => work(asked, scene.world, clock)),
      }),
      guards: (runtime, scene) => guardsOf(runtime, scene.world),
      data,
      meanwhile: agreeing,
    },
    () => undefined,
    { how, at: notTheSameLookAgain() },
  );
}

async function check({ expected, spec, type }: Story, { hit, reason, status, world: scene }: History<Scene>): Promise<void> {
  const where = `${spec.id} hit ${hit?.label ?? "nowhere"}, ended ${status}: ${reason}`;
  expect(status, where).toBe("ok");
  expect(
    scene.handed.map(({ what }) => what),
    where,
  ).toEqual(expected);
  const events = (await scene.store.log.read("events", ">")).map(({ data }) => data as unknown as CloudEvent);
  const out = events.filter((one) => one.type === type);
  expect(new Set(out.map(({ id }) => id)).size, where).toBe(expected.length);
  // A person who has typed the machines' names is not asked to confirm them.
  if (spec !== recoverEach) {
    const decided = events.findIndex((one) => one.type === "approval-decided");
    expect(decided, where).toBeGreaterThanOrEqual(0);
    expect(
      events.findIndex((one) => one.type === type),
      where,
    ).toBeGreaterThan(decided);
  }
  for (const [index, { at }] of scene.handed.slice(1).entries()) {
    const before = scene.handed[index];
    if (spec !== coldStart && spec !== quorumLost) expect(at, where).toBeGreaterThanOrEqual(before?.endsAt ?? 0);
  }
  expect(scene.world.violations(), where).toEqual([]);
}
