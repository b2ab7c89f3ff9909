import { expect, test } from "vitest";
import type { EventStore, FunctionSpec } from "#events";
import { createRuns } from "#events/runs/runs.ts";
import { createLedger } from "#events/state/ledger.ts";
import { createChildRuns } from "#functions/shared/fleet/child-runs.ts";
import { crashEverywhere, createFakeWorld, type FakeMachineOptions, type FakeWorld, type History } from "#functions/testing/mod.ts";
import { agreeing, notTheSameLookAgain } from "../everywhere.ts";
import { guardsOf } from "../rig.ts";

interface Scene {
  readonly world: FakeWorld;
  readonly store: EventStore;
}

export interface Story {
  readonly spec: FunctionSpec;
  readonly others?: readonly FunctionSpec[];
  readonly data: unknown;
  readonly machines: readonly FakeMachineOptions[];
  readonly prepare?: (world: FakeWorld) => void | Promise<void>;
  /** Other tests crash the worker at steps that only read. A long run is crashed only where it acts, emits, asks and waits. */
  readonly long?: boolean;
  /** The machine that the run holds, if it holds one. */
  readonly machine?: string;
  /** Status and reason without a crash, if that is no success. */
  readonly ends?: readonly [string, unknown];
  /** Checks what must hold after any end. */
  readonly always: (world: FakeWorld, where: string) => void;
  /** Checks what must hold after a success. */
  readonly good: (world: FakeWorld, where: string) => void;
}

export const controlPlane = (name: string, more: Partial<FakeMachineOptions> = {}): FakeMachineOptions => ({
  name,
  role: "control-plane",
  ...more,
});

/** Nothing was taken from any machine. */
export const gentle: Story["always"] = (world, where) => {
  for (const { name, did } of world.machines()) expect(did, `${name}: ${where}`).toMatchObject({ off: 0, wipe: 0, drain: 0, cordon: 0 });
};

/** Whatever is asked of a machine is done, and its answer lost. */
export const losing = (world: FakeWorld): void => {
  for (const machine of world.machines()) {
    machine.bmc.losesAnswers = true;
    machine.system.faults.losesAnswers = true;
  }
};

/** Crashes the worker at every point, and checks the machines. With `faults`, most steps that only read are skipped, as in a long run. */
export function tellInstalled(story: Story, what: string, how: "crash" | "stop", faults?: (world: FakeWorld) => void): void {
  const where = faults || story.long ? "wherever it acts" : "at every point";
  test(`${story.spec.id}, ${what}, worker ${how === "crash" ? "killed" : "stopped"} ${where}: done once, and everything left behind is reported`, async () => {
    const histories = await everywhere(story, how, faults);
    expect([histories[0]?.status, histories[0]?.reason]).toEqual(story.ends ?? ["ok", undefined]);
    expect(histories.length).toBeGreaterThan(20);
    for (const history of histories) await check(story, history);
  });
}

async function everywhere(
  story: Story,
  how: "crash" | "stop",
  faults: ((world: FakeWorld) => void) | undefined,
): Promise<History<Scene>[]> {
  const { spec, others = [], data, machines } = story;
  const functionOf = ({ type }: { readonly type: string }) => [spec, ...others].find((one) => one.on.type === type) ?? { id: type };
  const childRunsIn = (store: EventStore) => createChildRuns({ site: "test", runs: createRuns(store), store, functionOf, now: () => 0 });
  return crashEverywhere<Scene>(
    spec,
    {
      world(clock, store) {
        const world = createFakeWorld(clock, { machines, etcd: true });
        world.api.drainMs = 2000;
        void story.prepare?.(world);
        faults?.(world);
        return { world, store };
      },
      ports: ({ world, store }) => ({ ...world.ports, childRuns: childRunsIn(store) }),
      guards: (runtime, { world }) => guardsOf(runtime, world),
      data,
      others,
      meanwhile: agreeing,
    },
    () => undefined,
    { how, skipRepeats: true, at: notTheSameLookAgain(story.long ? 1 : 2, faults || story.long ? acted : undefined) },
  );
}

const acted = /append (intent|outcome|obliged|cleared|asked|decided|waiting)/;

async function check(story: Story, { world: { world, store }, status, reason, hit }: History<Scene>): Promise<void> {
  const where = `hit ${hit?.label ?? "nowhere"}, ended ${status}: ${reason}`;
  expect(world.violations(), where).toEqual([]);
  for (const { name, did } of world.machines()) {
    expect(did.install, `${name}: ${where}`).toBeLessThanOrEqual(1);
    expect(did.wipe, `${name}: ${where}`).toBeLessThanOrEqual(1);
    expect(did.bootstrap, `${name}: ${where}`).toBeLessThanOrEqual(1);
    const arm = await world.netboot.arms.of(name);
    if (status !== "parked") expect(["consumed", "disarmed", undefined], `${name}: ${where}`).toContain(arm?.state);
  }
  story.always(world, where);
  const ledger = story.machine === undefined ? undefined : await createLedger(store).of(story.machine);
  if (status === "ok") {
    story.good(world, where);
    expect(ledger?.quarantine ?? ledger?.unsettled ?? ledger?.left, where).toBeUndefined();
    return;
  }
  expect(["parked", "failed", "refused"], where).toContain(status);
  expect(reason, where).toBeTruthy();
}
