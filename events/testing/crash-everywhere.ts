import { createSecrets } from "../bus/secrets.ts";
import type { FunctionSpec, Guard } from "../runs/function.ts";
import { type Entry, journalSubject, runIdOf } from "../runs/journal.ts";
import type { Office } from "../runtime/worker/office.ts";
import { createWorker, type Worker } from "../runtime/worker/worker.ts";
import { createMemoryStore } from "../store/memory-store.ts";
import type { EventStore } from "../store/store.ts";
import { createFakeTime, type FakeClock, type FakeTime } from "./fake-time.ts";
import { createIncarnation, type Incarnation, type Point } from "./incarnation.ts";
import { withInvoked } from "./invoked.ts";
import { startTestOperator } from "./operator.ts";
import { type TestRunOptions, whenEnded } from "./test-run.ts";

/** The setup of a history. It is created again for each history, so that histories cannot affect each other. */
export interface Scenario<World> extends Pick<TestRunOptions, "approve" | "invoked"> {
  /**
   * The world outside the workers, which survives when they die. Its clock is never killed, and the store is the one that the workers
   * share.
   */
  readonly world: (clock: FakeClock, store: EventStore) => World;
  readonly ports: (world: World, clock: FakeClock) => Readonly<Record<string, unknown>>;
  readonly guards?: (runtime: Office, world: World) => readonly Guard[];
  readonly data: unknown;
  /** The values for `ports.secrets`, by name. */
  readonly secrets?: Readonly<Record<string, string>>;
  /** The person who has sent the event. Default: nobody. */
  readonly actor?: string;
  /** Other functions that the workers run, such as those that the tested function hands work to. */
  readonly others?: readonly FunctionSpec[];
  /** Called in every history. Use it to answer questions as a person would. */
  readonly meanwhile?: (worker: Worker, run: string, clock: FakeClock) => void;
  /** Default: a store in memory. */
  readonly store?: (clock: FakeClock) => EventStore | Promise<EventStore>;
  /** Default: time that jumps. A store that answers from outside this process needs `createScaledTime`. */
  readonly time?: () => FakeTime;
}

export interface History<World> {
  readonly world: World;
  /** The point at which the worker was killed or stopped; `undefined` for the history without that. */
  readonly hit: Point | undefined;
  readonly status: string;
  readonly reason: string | undefined;
  readonly journal: readonly Entry[];
}

export interface HitOptions {
  /** `crash` (default): the worker dies at the point. `stop`: it freezes there, and goes on after its successor has finished. */
  readonly how?: "crash" | "stop";
  /** How far the successor's wall clock is ahead of the first worker's; default 0. */
  readonly skewMs?: number;
  /** Uses only the points for which this returns true; default all. */
  readonly at?: (point: Point) => boolean;
  /**
   * Skips a crash just before a call if the crash just after the previous call is tested and no time has passed between them, because both
   * leave the same state. It has no effect with `stop`, where the worker goes on from the point. Default false.
   */
  readonly skipRepeats?: boolean;
}

/**
 * Runs a function once to list every point at which a process can be killed or stopped. Then runs it again for each point: the worker is
 * killed or stopped there, and a successor takes over. After each history, `check` looks at the world and throws if something is wrong. Returns the
 * histories.
 * @example
 * const scenario = { world: faulty, ports: ({ ports }: FakeWorld) => ({ ...ports }), data: { machine: "worker-01" } };
 * await crashEverywhere(linkDown, scenario, ({ world }) => assert.equal(world.machine("worker-01").did.off, 1));
 */
export async function crashEverywhere<World>(
  spec: FunctionSpec,
  scenario: Scenario<World>,
  check: (history: History<World>) => void,
  options: HitOptions = {},
): Promise<History<World>[]> {
  const points: Point[] = [];
  const times: number[] = [];
  const whole = await runHistory(spec, scenario, undefined, options, (point, time) => {
    points.push(point);
    times.push(time);
  });
  const histories = [whole];
  checked(check, whole);
  const chosen = points.filter(options.at ?? (() => true));
  for (const point of options.skipRepeats && options.how !== "stop" ? withoutRepeats(chosen, times) : chosen) {
    const history = await runHistory(spec, scenario, point, options, () => undefined);
    checked(check, history);
    histories.push(history);
  }
  return histories;
}

/** @param times when each point was reached, by its index */
function withoutRepeats(points: readonly Point[], times: readonly number[]): Point[] {
  const afterCalls = new Set(points.filter(({ label }) => label.startsWith("after ")).map(({ index }) => index));
  const repeats = ({ index }: Point): boolean => !afterCalls.has(index) && afterCalls.has(index - 1) && times[index] === times[index - 1];
  return points.filter((point) => !repeats(point));
}

function checked<World>(check: (history: History<World>) => void, history: History<World>): void {
  try {
    check(history);
  } catch (error) {
    const where = history.hit ? `hit at point ${history.hit.index}, ${history.hit.label}` : "without a hit";
    throw new Error(`${where} (ended ${history.status}${history.reason ? `: ${history.reason}` : ""}): ${String(error)}`, { cause: error });
  }
}

async function runHistory<World>(
  spec: FunctionSpec,
  scenario: Scenario<World>,
  hit: Point | undefined,
  options: HitOptions,
  seen: (point: Point, time: number) => void,
): Promise<History<World>> {
  const time = scenario.time?.() ?? createFakeTime({ turns: 0 });
  const root = time.clock();
  const store = (await scenario.store?.(root)) ?? createMemoryStore({ clock: root });
  const world = scenario.world(root, store);
  const secrets = createSecrets(scenario.secrets);
  const incarnations: Incarnation[] = [];

  const spawn = async (first: boolean): Promise<Worker> => {
    const clock = time.clock(first ? {} : { wallOffsetMs: options.skewMs ?? 0 });
    const incarnation = createIncarnation({
      store,
      ports: scenario.ports(world, clock),
      clock,
      onPoint(point, self) {
        if (!first) return;
        if (!hit) seen(point, root.mono());
        else if (hit.index === point.index) options.how === "stop" ? self.stop() : self.kill();
      },
    });
    incarnations.push(incarnation);
    const worker = createWorker({
      site: "test",
      store: incarnation.store,
      clock,
      functions: [withInvoked(spec, scenario.invoked), ...(scenario.others ?? [])],
      ports: { ...incarnation.ports, ...(scenario.secrets && { secrets: secrets.port }) },
      secrets,
      guards: ({ runtime }) => scenario.guards?.(runtime, world) ?? [],
    });
    // A worker that is killed during its start never finishes starting, so the scenario goes on without waiting for it.
    await Promise.race([worker.start(), root.sleep(1000)]);
    return worker;
  };

  const witness = createWorker({ site: "test", store, clock: root, functions: [], ports: {}, secrets, guards: () => [] });
  const operator = await startTestOperator(witness.runtime, scenario);
  const event = { id: "event-1", source: "test", ...(scenario.actor !== undefined && { actor: scenario.actor }) };
  await witness.runtime.bus.publish(spec.on, scenario.data, event);
  const run = runIdOf("test", spec.id, event.source, event.id);
  const subject = journalSubject(spec.id, run);

  await spawn(true);
  const second = hit ? await spawn(false) : undefined;
  scenario.meanwhile?.(witness, run, root);
  const ended = await whenEnded(store, root, subject, 14 * 86_400_000, operator.parkedChild);
  if (options.how === "stop") {
    incarnations[0]?.resume();
    // Long enough for the resumed worker to finish what it was doing.
    await root.sleep(60_000);
  }
  // Long enough for the successor to find a run that ended without its epilogue.
  if (second) await root.sleep(60_000);
  if (operator.parkedChild() === undefined) await second?.idle();
  const after = await whenEnded(store, root, subject, 0, operator.parkedChild);
  await operator.stop();
  for (const incarnation of incarnations) incarnation.kill();
  root.kill();
  return { world, hit, status: after.status, reason: ended.reason, journal: after.journal };
}
