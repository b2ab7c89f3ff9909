import { onTestFinished } from "vitest";
import type { SiteWorker } from "#config/wire/site-worker.ts";
import { createMemoryStore, type Entry, type FunctionSpec, type RunSummary, type RuntimeContext, readJournal, type Worker } from "#events";
import { hypervisorApproval } from "#events/runs/named-approval.ts";
import powerCycle from "#functions/power/power-cycle.ts";
import powerOff from "#functions/power/power-off.ts";
import powerOn from "#functions/power/power-on.ts";
import nodeLost from "#functions/recovery/node-lost.ts";
import type { Ports } from "#functions/shared/define/define.ts";
import {
  createFakeTime,
  createFakeWorld,
  type FakeClock,
  type FakeWorld,
  type FakeWorldOptions,
  line,
  nothingDone,
} from "#functions/testing/mod.ts";
import { assemble, guardsOf, type SiteOptions } from "./assemble.ts";
import { type ControllerOptions, only, startControllers } from "./controllers.ts";
import type { SlowDevices } from "./slow-devices.ts";

export { guardsOf };

const builtin: readonly FunctionSpec[] = [nodeLost, powerOn, powerOff, powerCycle];

export interface Rig {
  readonly world: FakeWorld;
  readonly clock: FakeClock;
  readonly worker: Worker;
  readonly ports: Ports;
  readonly runtime: RuntimeContext;
  readonly guardsOver: SiteWorker["guardsOver"];
  /** Set to a path to have a STOP file. */
  stopFile: string | undefined;
  /** Sends an event as an operator, and returns the first run that it starts. */
  say(type: string, data: unknown, how?: { actor?: string; id?: string; origin?: "operator" | "external" }): Promise<string>;
  summary(run: string): Promise<RunSummary | undefined>;
  journal(run: string): Promise<readonly Entry[]>;
  lines(run: string): Promise<readonly string[]>;
  /** Waits until the run has ended or parked; returns the status, or `parked`. */
  ended(run: string): Promise<string>;
  /** Waits until `met`; throws after an hour of fake time (or `withinMs`). */
  until(what: string, met: () => Promise<unknown> | unknown, withinMs?: number): Promise<void>;
  /** Waits until the run asks, and answers. */
  answer(run: string, approve: boolean, actor?: string): Promise<void>;
  runsOf(machine: string): Promise<readonly RunSummary[]>;
  /** Lets fake time pass. */
  pass(minutes: number): Promise<void>;
  /** Every entry of the attention list, including news. */
  entries: RuntimeContext["attention"]["all"];
  /** Restarts the controllers, which forget all that is not in the store. `changes` also apply to later restarts. */
  restart(changes?: ControllerOptions): Promise<void>;
  /** Stops only the controllers, as a reload does. */
  stopControllers(): Promise<void>;
  /** For a test of many rigs; the end of the test stops what is left. */
  stop(): Promise<void>;
}

interface RigOptions extends FakeWorldOptions, SiteOptions {
  /** Starts the product's controllers: all, or those with these names. Without it, open incidents are only retried, and offered the manual fence. */
  watch?: boolean | readonly string[];
  /** Changes or leaves out controllers, instead of the choice by `watch`. */
  adapt?: ReturnType<typeof only>;
  functions?: readonly FunctionSpec[];
  /** Makes the devices take time. Without it, they answer at once. */
  devices?: SlowDevices;
}

/** The worker of `serve`, with fake ports and fake time. By default its functions are `node-lost` and the power functions. */
export async function startRig(options: RigOptions): Promise<Rig> {
  const time = createFakeTime({ turns: 0 });
  const clock = time.clock();
  const store = createMemoryStore({ clock });
  // A watcher misses a machine after 40 s. That leaves a test 30 s until the recovery acts, as without one.
  const world = createFakeWorld(clock, { ...(options.watch && { patience: "70s" }), ...options });
  Object.assign(world.ports, options.devices?.portsOf(world as FakeWorld & { ports: Ports }, clock));
  const { functions = builtin } = options;
  const site = assemble({ ...options, functions, store, clock, world, stopFile: () => rig.stopFile });
  const { guardsOver, ports, worker } = site;
  const { runtime, runs } = worker;
  await worker.start();
  const names = options.watch === true ? undefined : ["incidents", "manual-fences", ...(options.watch || [])];
  const controllers: ControllerOptions = { adapt: options.adapt ?? only(names) };
  let stopRunning = await startControllers(site, controllers);
  const stopControllers = async () => stopRunning();
  const stops: (() => void | Promise<void>)[] = [stopControllers];
  stops.push(
    () => worker.stop(),
    () => clock.kill(),
  );
  const stop = async () => {
    for (const each of stops.splice(0)) await each();
  };
  onTestFinished(stop);

  const find = async (run: string) => runs.get(run);
  const rig: Rig = {
    world,
    clock,
    worker,
    ports,
    runtime,
    guardsOver,
    stopFile: undefined,
    async say(type, data, { actor = "alice", id, origin = "operator" } = {}) {
      const accepted = await worker.accept({
        type,
        data,
        origin,
        source: "test",
        ...(origin === "operator" ? { actor } : {}),
        ...(id === undefined ? {} : { id }),
      });
      return accepted.runs[0] ?? "";
    },
    summary: find,
    async journal(run) {
      const summary = await find(run);
      return summary ? (await readJournal(store, summary.subject)).entries : [];
    },
    lines: async (run) => (await rig.journal(run)).map(line),
    async ended(run) {
      const done = async () => ["parked", "finished"].includes((await find(run))?.status ?? "");
      await rig.until(`run ${run} ends`, done, 3 * 86_400_000);
      const last = (await rig.journal(run)).at(-1);
      return last?.is === "finished" ? last.status : "parked";
    },
    async until(what, met, withinMs = 3_600_000) {
      for (const end = clock.mono() + withinMs; !(await met()); await clock.sleep(1000)) {
        if (clock.mono() > end) throw new Error(`not in ${withinMs} ms: ${what}`);
      }
    },
    async answer(run, approve, actor = "alice") {
      await rig.until("a question", async () => (await find(run))?.status === "asking", 2 * 86_400_000);
      const asked = (await rig.journal(run)).findLast((entry) => entry.is === "asked");
      if (asked?.is !== "asked") throw new Error(`run ${run} asks nothing`);
      const { step, nonce, digest } = asked;
      const named = step === hypervisorApproval && { confirm: (await find(run))?.key };
      await rig.say("approval-decided", { run, step, nonce, digest, approve, ...named }, { actor });
    },
    pass: (minutes) => clock.sleep(minutes * 60_000),
    entries: () => runtime.attention.all(),
    async restart(changes) {
      await stopControllers();
      stopRunning = await startControllers(site, Object.assign(controllers, changes));
    },
    stopControllers,
    stop,
    runsOf: async (machine) =>
      (await Array.fromAsync(runs.newest()))
        .filter((summary) => summary.key === machine)
        .toSorted((a, b) => (a.startedAt < b.startedAt ? -1 : 1)),
  };
  return rig;
}

/** Ten workers. */
export const rack: readonly string[] = Array.from({ length: 10 }, (_, index) => `gpu-${String(index + 1).padStart(2, "0")}`);

/** A machine to which nothing was done. */
export const untouched = nothingDone();

/** Opens an incident as the watcher does when a healthy machine disappears. Any earlier incident has ended. */
export async function seenToGo({ runtime, clock }: Rig, machine = "gpu-02"): Promise<void> {
  await runtime.incidents.close(machine, clock.now());
  await runtime.incidents.open(machine, "seen to go", clock.now());
}

/** Makes the machine hang, and reports it lost after a minute. Returns the run. */
export async function lost(rig: Rig, machine = "gpu-02"): Promise<string> {
  rig.world.machine(machine).hang();
  await rig.clock.sleep(60_000);
  await seenToGo(rig, machine);
  return rig.say("node-lost", { machine }, { origin: "external" });
}

/** The newest line of the run's journal. */
export const lastOf = async (rig: Rig, run: string) => (await rig.lines(run)).at(-1);

/** Waits until lists show this reason for the run. */
export const shows = (rig: Rig, run: string, reason: string) =>
  rig.until(`it shows ${reason}`, async () => (await rig.summary(run))?.reason.includes(reason));

/** Waits until a recovery is listed as waiting for its device, and returns the device's error. */
export async function stalled({ summary, until }: Pick<Rig, "summary" | "until">, run: string): Promise<string | undefined> {
  await until("it stalls", async () => (await summary(run))?.stalled);
  return (await summary(run))?.stalled;
}
