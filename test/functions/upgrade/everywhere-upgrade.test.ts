import { expect, test } from "vitest";
import type { EventStore } from "#events";
import { createLedger } from "#events/state/ledger.ts";
import { crashEverywhere, createFakeWorld, type FakeWorld, type History, type TalosFaults } from "#functions/testing/mod.ts";
import upgrade from "#functions/upgrade/upgrade.ts";
import { notTheSameLookAgain } from "../everywhere.ts";
import { guardsOf } from "../rig.ts";

interface Story {
  readonly machine: string;
  /** What it runs, and what it is to run. */
  readonly path: readonly [from: string, to: string];
  /** It is the whole cluster, whose API is away while it restarts. */
  readonly isAlone?: true;
  /** It runs a Job that outlasts this wait. */
  readonly waitForJobs?: "20s";
  readonly faults?: Partial<TalosFaults>;
  /** How the run ends without a crash. */
  readonly ends: "ok" | "failed";
  /** Restarts that are asked for at most. */
  readonly reboots: number;
}

interface Scene {
  readonly world: FakeWorld;
  readonly store: EventStore;
}

const path = ["v1.13.9", "v1.14.0"] as const;
const stories: readonly (readonly [what: string, how: "crash" | "stop", story: Story])[] = [
  ["a worker", "crash", { machine: "gpu-02", path, ends: "ok", reboots: 1 }],
  ["a worker that waits for a Job", "crash", { machine: "gpu-02", path, waitForJobs: "20s", ends: "ok", reboots: 1 }],
  ["a worker", "stop", { machine: "gpu-02", path, ends: "ok", reboots: 1 }],
  ["a worker whose answers are lost", "stop", { machine: "gpu-02", path, faults: { losesAnswers: true }, ends: "ok", reboots: 1 }],
  [
    "a worker that rolls back",
    "crash",
    { machine: "gpu-02", path, faults: { badVersions: new Map([["v1.14.0", "crashes"]]) }, ends: "failed", reboots: 1 },
  ],
  ["a control plane that leads etcd", "crash", { machine: "cp-01", path, ends: "ok", reboots: 1 }],
  ["the only control plane", "crash", { machine: "cp-01", path, isAlone: true, ends: "ok", reboots: 1 }],
  ["a control plane that restarts by itself", "stop", { machine: "cp-02", path: ["v1.12.11", "v1.13.9"], ends: "ok", reboots: 0 }],
];

test.each(stories)(
  "upgrade of %s, worker hit at every point by a %s: installed once, restarted once, and everything left behind is reported",
  async (_, how, story) => {
    const histories = await everywhere(story, how);
    expect(histories[0]?.status).toBe(story.ends);
    expect(histories.length).toBeGreaterThan(40);
    for (const history of histories) await check(story, history);
  },
);

async function everywhere(
  { isAlone, machine, path: [from, to], faults = {}, waitForJobs }: Story,
  how: "crash" | "stop",
): Promise<History<Scene>[]> {
  return crashEverywhere<Scene>(
    upgrade,
    {
      world(clock, store) {
        const trio = ["cp-01", "cp-02", "cp-03"].map((name) => ({ name, role: "control-plane" as const }));
        const machines = [{ name: "gpu-01" }, { name: "gpu-02" }, ...trio].map((one) =>
          one.name === machine ? { ...one, talos: from } : one,
        );
        const world = createFakeWorld(clock, { machines: machines.filter(({ name }) => !isAlone || name === machine), etcd: true });
        const box = world.machine(machine);
        Object.assign(box.system.faults, faults);
        box.pods = [{ name: "train-0", owner: waitForJobs ? "Job/train" : "StatefulSet/train" }];
        world.policy.upgrade = { ...world.policy.upgrade, waitForJobs };
        world.api.drainMs = 2000;
        return { world, store };
      },
      ports: ({ world }) => ({ ...world.ports }),
      guards: (runtime, { world }) => guardsOf(runtime, world),
      data: { machine, version: to, ...(isAlone && { confirm: machine }) },
      ...(isAlone && { actor: "alice" }),
    },
    () => undefined,
    { how, at: notTheSameLookAgain(isAlone ? 2 : 5) },
  );
}

async function check({ ends, isAlone, machine, path: [from, to], reboots }: Story, history: History<Scene>): Promise<void> {
  const { world, store } = history.world;
  const { hit, reason, status } = history;
  const where = `hit ${hit?.label ?? "nowhere"}, ended ${status}: ${reason}`;
  const { did, node, system } = world.machine(machine);
  expect(did.upgrade, where).toBeLessThanOrEqual(1);
  expect(did.reboot, where).toBeLessThanOrEqual(reboots);
  expect([did.off, did.on, did.wipe], where).toEqual([0, 0, 0]);
  expect(world.violations(), where).toEqual([]);
  if (isAlone) {
    expect(world.snapshots.kept.size, where).toBeGreaterThan(0);
    // An installer is never sent twice, so a crash may park the run. Then the cluster has not gone down.
    if (status !== "ok") expect([status, did.reboot, world.api.reachable], where).toEqual(["parked", 0, true]);
  }
  for (const other of world.machines()) if (other.name !== machine) expect([other.did.reboot, other.did.upgrade], where).toEqual([0, 0]);

  const ledger = await createLedger(store).of(machine);
  if (status !== ends) {
    // Only a crash between the intent and the request leaves no proof.
    expect(did.upgrade, where).toBe(0);
    expect(["parked", "failed"], where).toContain(status);
    expect(reason, where).toBeTruthy();
    if (status === "failed" && node.unschedulable) expect(ledger.quarantine?.reason, where).toBeTruthy();
    return;
  }
  expect(system.running?.version, where).toBe(ends === "ok" ? to : from);
  expect(system.upgradePending, where).toBe(false);
  expect(node.unschedulable, where).toBe(false);
  expect(ledger.quarantine ?? ledger.unsettled, where).toBeUndefined();
  expect(ledger.left?.obligations ?? [], where).toEqual([]);
}
