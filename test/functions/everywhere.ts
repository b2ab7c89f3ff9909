import { expect, test } from "vitest";
import {
  approvalDecided,
  approvalRequested,
  type Clock,
  createMemoryStore,
  type EventStore,
  type FunctionSpec,
  type Worker,
} from "#events";
import { hypervisorApproval } from "#events/runs/named-approval.ts";
import { createIncidents } from "#events/state/incidents.ts";
import { createLedger } from "#events/state/ledger.ts";
import type { FailoverEvidence } from "#functions/shared/fleet/loss-evidence.ts";
import type { FakeMachineOptions } from "#functions/testing/fakes.ts";
import { type BmcFaults, crashEverywhere, createFakeWorld, type FakeWorld, type History, type Point } from "#functions/testing/mod.ts";
import { guardsOf } from "./rig.ts";

export const machine = "gpu-02";

/** The behaviours of BMCs that are tested. */
export const devices = {
  honest: {},
  slow: { latencyMs: 20_000, transitional: true },
  "answer-losing": { losesAnswers: true },
  lying: { latencyMs: 4000, reportsEarly: true },
  deaf: { ignores: 1 },
} as const satisfies Record<string, Partial<BmcFaults>>;

export interface Story {
  readonly spec: FunctionSpec;
  /** What sets it apart from another story of the same function. */
  readonly where?: string;
  readonly data: unknown;
  readonly facts?: Partial<FakeMachineOptions>;
  /** The API needs etcd's quorum. */
  readonly etcd?: boolean;
  readonly stored?: (store: EventStore, now: number) => Promise<void>;
  readonly prepare?: (world: FakeWorld, clock: Clock) => void;
  /** What each worker knows about the machine. */
  readonly evidence?: (scene: Scene) => FailoverEvidence;
  /** What people do while it runs. */
  readonly meanwhile?: typeof agreeing;
  /** The power in the end, when all went well. */
  readonly ends: "on" | "off";
  /** It stays off with the out-of-service taint. */
  readonly isFenced?: true;
  /** At how many repetitions of the same read the worker is crashed. Default 5. */
  readonly looks?: number;
  /** Leaves out the points before the first one with such a label, and repeats none more than `looks` times. */
  readonly from?: RegExp;
  /** Leaves out the points with other labels. */
  readonly only?: RegExp;
  /** Further checks of each history. */
  readonly verify?: (history: History<Scene>, where: string) => void;
  /** What may be sent at most. */
  readonly off: number;
  readonly on: number;
  readonly reboots?: number;
}

interface Scene {
  readonly world: FakeWorld;
  readonly store: EventStore;
}

/** Crashes the worker at every point, with each of these devices, and checks the machine. */
export function tellEverywhere(
  story: Story,
  told: readonly (readonly [keyof typeof devices, "crash" | "stop", unhit?: "ok" | "parked"])[],
): void {
  for (const [device, how, unhit = "ok"] of told) {
    test(`${story.spec.id}${story.where ? ` ${story.where}` : ""}, ${device} BMC, worker ${how === "crash" ? "killed" : "stopped"} at every point: at most once, and everything left behind is reported`, async () => {
      const histories = await everywhere(story, devices[device], how);
      expect(histories[0]?.status).toBe(unhit);
      expect(histories.length).toBeGreaterThan(story.only ? 5 : 20);
      // A device that took a request and did nothing is asked once more, when it was seen that nothing had happened.
      for (const history of histories) await check(story, history, device === "deaf" ? 1 : 0);
      for (const history of histories) story.verify?.(history, `hit ${history.hit?.label}`);
    });
  }
}

async function everywhere(
  { spec, data, etcd = false, stored, evidence, facts, prepare, meanwhile, looks, from, only = /./ }: Story,
  faults: Partial<BmcFaults>,
  how: "crash" | "stop",
): Promise<History<Scene>[]> {
  const isChosen = from ? startingAt(from, notTheSameLookAgain(looks, /waiting/)) : notTheSameLookAgain(looks);
  return crashEverywhere<Scene>(
    spec,
    {
      async store(clock) {
        const store = createMemoryStore({ clock });
        await createIncidents(store).open(machine, "seen to go", clock.now());
        await stored?.(store, clock.now());
        return store;
      },
      world(clock, store) {
        const world = createFakeWorld(clock, { machines: ["gpu-01", { ...facts, name: machine }, "gpu-03"], patience: "60s", etcd });
        const box = world.machine(machine);
        Object.assign(box.bmc, faults);
        box.pods = [{ name: "train-0", owner: "StatefulSet/train" }];
        box.volumes = ["pvc-1"];
        world.api.drainMs = 2000;
        prepare?.(world, clock);
        return { world, store };
      },
      ports: ({ store, world }) => ({
        ...world.ports,
        ...(evidence && { history: { ...world.ports.history, evidence: evidence({ store, world }) } }),
      }),
      guards: (runtime, { world }) => guardsOf(runtime, world),
      data,
      ...(meanwhile && { meanwhile }),
    },
    () => undefined,
    { how, skipRepeats: true, at: (point) => isChosen(point) && only.test(point.label) },
  );
}

/** A wait repeats the same read, so crashes at the first `most` repetitions are enough. Points that match `always` are never skipped. */
export function notTheSameLookAgain(most = 5, always = /append/): (point: Point) => boolean {
  const seen = new Map<string, number>();
  return ({ label }) => {
    const times = (seen.get(label) ?? 0) + 1;
    seen.set(label, times);
    return times <= most || always.test(label);
  };
}

function startingAt(first: RegExp, isChosen: (point: Point) => boolean): (point: Point) => boolean {
  let hasStarted = false;
  return (point) => {
    hasStarted ||= first.test(point.label);
    return hasStarted && isChosen(point);
  };
}

/** A person who agrees to whatever the run asks. */
export async function agreeing({ runs, runtime: { bus } }: Worker, run: string, clock: Clock): Promise<void> {
  const agreed = new Set<string>();
  for (let after = 0; ; await clock.sleep(10_000)) {
    for (const { event, position } of await bus.since(approvalRequested, run, after)) {
      after = position;
      const { step, nonce, digest } = event.data;
      if (agreed.has(nonce)) continue;
      agreed.add(nonce);
      const named = step === hypervisorApproval && { confirm: (await runs.get(run))?.key };
      await bus.publish(
        approvalDecided,
        { run, step, nonce, digest, approve: true, ...named },
        { id: nonce, source: "test", actor: "alice" },
      );
    }
  }
}

async function check(story: Story, { world: { world, store }, status, reason, hit }: History<Scene>, again: number): Promise<void> {
  const where = `hit ${hit?.label ?? "nowhere"}, ended ${status}: ${reason}`;
  const box = world.machine(machine);
  const sent = (...verbs: string[]) => box.writes.filter((write) => verbs.includes(write.verb)).length;
  expect(sent("power-off", "force-off") + box.did.shutdown, where).toBeLessThanOrEqual(story.off + again);
  expect(sent("power-on"), where).toBeLessThanOrEqual(story.on + again);
  expect(box.did.reboot, where).toBeLessThanOrEqual(story.reboots ?? 0);
  expect(box.system.restarted.length, where).toBeLessThanOrEqual(1);
  const last = (...verbs: string[]) => box.writes.findLast((write) => verbs.includes(write.verb))?.at ?? 0;
  const offFor = last("power-on") - last("power-off", "force-off");
  if (sent("power-off", "force-off") > 0 && offFor > 0) expect(offFor, `${where}, was off for ${offFor} ms`).toBeGreaterThanOrEqual(10_000);
  expect(world.violations(), where).toEqual([]);
  for (const other of ["gpu-01", "gpu-03"]) expect(world.machine(other).writes, where).toEqual([]);

  const ledger = await createLedger(store).of(machine);
  if (status !== "ok") {
    expect(["parked", "failed", "refused"], where).toContain(status);
    expect(reason, where).toBeTruthy();
    const marked = box.node.unschedulable || box.node.taintedAt !== undefined;
    if (status !== "parked" && marked) expect(ledger.quarantine?.reason, where).toBeTruthy();
    return;
  }
  const keeps = story.ends === "off" ? ["cordon", ...(story.isFenced ? ["out-of-service-taint"] : [])] : [];
  expect(box.asked() ?? box.power(), where).toBe(story.ends);
  expect(box.node.taintedAt !== undefined, where).toBe(story.isFenced === true);
  if (story.isFenced) expect([box.pods, box.volumes], where).toEqual([[], []]);
  expect([box.gpus.failed(), box.node.labels], where).toEqual([0, {}]);
  expect(ledger.quarantine ?? ledger.unsettled, where).toBeUndefined();
  expect(ledger.left?.obligations.map((open) => open.kind) ?? [], where).toEqual(keeps);
  expect(box.node.unschedulable, where).toBe(keeps.length > 0);
}
