import { loadFunctions } from "#config/wire/functions.ts";
import {
  createMemoryStore,
  type Entry,
  type EventStore,
  type FunctionSpec,
  type RunSummary,
  readJournal,
  type Worker,
  waitsFor,
} from "#events";
import { nameToConfirm } from "#events/runs/named-approval.ts";
import { createIncarnation, type Incarnation } from "#events/testing/incarnation.ts";
import type { Ports } from "#functions/shared/define/define.ts";
import { createFakeTime, createFakeWorld, type FakeClock, type FakeWorld, type FakeWorldOptions, line } from "#functions/testing/mod.ts";
import { assemble } from "../assemble.ts";

/** What a story may do before its order. */
export interface Stage {
  readonly world: FakeWorld;
  readonly clock: FakeClock;
  readonly worker: Worker;
  readonly ports: Ports;
  /** Sends an event, says yes to every question, and waits until no run works. */
  carryOut(type: string, data: unknown): Promise<void>;
}

export interface Story extends FakeWorldOptions {
  readonly order: readonly [type: string, data: unknown];
  readonly own?: readonly FunctionSpec[];
  /** Every question gets a no instead of a yes. */
  readonly isRefused?: boolean;
  /** Changes the ports that the handlers get. */
  adapt?(ports: Ports): Ports;
  prepare?(stage: Stage): unknown;
}

/** Where a worker is hit, counted from the order: the index among its points, or the first point with this label. */
export type Hit = number | ((label: string, journal: readonly Entry[]) => boolean);

export interface Played {
  readonly world: FakeWorld;
  readonly store: EventStore;
  readonly worker: Worker;
  readonly clock: FakeClock;
  /** The verbs that have reached each machine since the order. */
  readonly sent: readonly { readonly machine: string; readonly verb: string }[];
  /** The labels of the points of each worker in turn. */
  readonly points: readonly (readonly string[])[];
  /** The run of the order, and the runs that began after it. */
  runs(): Promise<(RunSummary & { readonly entries: readonly Entry[] })[]>;
  say(type: string, data: unknown): Promise<void>;
  /** Says yes to every question, until every run has ended or parked, or waits for one that has. */
  rest(): Promise<void>;
  /** The journals, for the message of a failed test. */
  tell(): Promise<string>;
  end(): void;
}

interface How {
  /** The first worker is hit at the first, its successor at the second. */
  readonly hits?: readonly Hit[];
  /** The first worker only freezes, and wakes up after two others have taken over. */
  readonly freezes?: boolean;
  /** The revision of a function for the workers after the first. Default: the next one. */
  readonly revise?: (spec: FunctionSpec) => FunctionSpec;
  /** Called when the first worker is dead, and before another starts. */
  meanwhile?(played: Played): unknown;
}

const nextRevision = (spec: FunctionSpec): FunctionSpec => ({ ...spec, revision: (spec.revision ?? 0) + 1 });

/** Plays a story with all functions and guards. Where its worker is hit, one with other revisions takes over. */
export async function play(story: Story, { freezes, hits = [], meanwhile, revise = nextRevision }: How = {}): Promise<Played> {
  const time = createFakeTime({ turns: 0 });
  const clock = time.clock();
  const store = createMemoryStore({ clock });
  const sent: Played["sent"][number][] = [];
  const world = createFakeWorld(clock, { ...story, onReached: ({ machine, verb }) => void sent.push({ machine, verb }) });
  const { adapt } = story;
  const adapted = (spec) => (adapt ? { ...spec, handler: (context) => spec.handler({ ...context, ports: adapt(context.ports) }) } : spec);
  const functions = [...(await loadFunctions(undefined)), ...(story.own ?? [])].map(adapted);
  const witness = assemble({ store, clock, world, functions });
  const { runs, runtime } = witness.worker;
  const points: string[][] = [];
  const lives: Incarnation[] = [];
  let earlier: ReadonlySet<string> | undefined;
  let isHit = false;
  let isFrozen = false;
  let said = 0;
  const written: Entry[] = [];
  await store.log.follow("journal", ">", 0, ({ data }) => void (earlier && written.push(data as unknown as Entry)));

  const spawn = (): void => {
    const nth = lives.length;
    const seen: string[] = [];
    const onPoint = ({ label }: { label: string }, self: Incarnation) => {
      const hit = hits[nth];
      if (!earlier || (nth === 0 && isFrozen)) return;
      const index = seen.push(label) - 1;
      if (typeof hit === "function" ? !hit(label, written) : hit !== index) return;
      isHit = true;
      isFrozen ||= nth === 0;
      if (freezes && nth === 0) self.stop();
      else self.kill();
    };
    const life = createIncarnation({ store, ports: { ...world.ports }, clock: time.clock(), onPoint });
    lives.push(life);
    points.push(seen);
    const over = { store: life.store, clock: life.clock, world: { ports: life.ports as unknown as Ports } };
    void assemble({ ...over, functions: nth === 0 ? functions : functions.map(revise) }).worker.start();
  };

  const say: Played["say"] = async (type, data) => {
    const definition = runtime.bus.known.get(type);
    const about = { id: `event-${said++}`, source: "test" };
    if (definition?.origin === "internal") await runtime.bus.publish(definition, data, about);
    else await witness.worker.accept({ type, data, ...about, origin: "operator", actor: "alice" });
  };
  const agreed = new Set<string>();
  const rest: Played["rest"] = async () => {
    for (let calm = 0, end = clock.mono() + 12 * 3_600_000; calm < 4 && clock.mono() < end; await clock.sleep(10_000)) {
      if (isHit) {
        isHit = false;
        if (lives.length === 1) await meanwhile?.(played);
        spawn();
        if (freezes && lives.length === 2) spawn();
        calm = 0;
        continue;
      }
      const open = await runs.open();
      const isParked = open.some(({ status }) => status === "parked");
      const rests = ({ behind, status, step }: RunSummary) =>
        status === "parked" || (isParked && (behind || /have ended|its end/.test(step ?? "")));
      calm = open.every(rests) ? calm + 1 : 0;
      for (const { key, run, subject } of open.filter(({ status }) => status === "asking")) {
        const asked = waitsFor((await readJournal(store, subject)).entries);
        if (asked?.is !== "asked" || agreed.has(asked.nonce)) continue;
        agreed.add(asked.nonce);
        const { digest, nonce, step } = asked;
        await say("approval-decided", { run, step, nonce, digest, approve: !story.isRefused, confirm: nameToConfirm(step, key) });
      }
    }
  };
  const played: Played = {
    ...{ world, store, clock, sent, points, say, rest, worker: witness.worker },
    async runs() {
      const all = (await Array.fromAsync(runs.newest())).filter(({ run }) => !earlier?.has(run));
      const whole = await Promise.all(all.map(async (run) => ({ ...run, entries: (await readJournal(store, run.subject)).entries })));
      const positionOf = ({ entries: [first] }: (typeof whole)[number]) => (first?.is === "started" ? first.position : 0);
      return whole.toSorted((one, other) => positionOf(one) - positionOf(other));
    },
    tell: async () => (await played.runs()).flatMap(({ entries, reason }) => [...entries.map(line), `=> ${reason}`]).join("\n"),
    end() {
      for (const life of lives) life.kill();
      clock.kill();
    },
  };

  spawn();
  await clock.sleep(60_000);
  const carryOut = (type: string, data: unknown) => say(type, data).then(rest);
  await story.prepare?.({ world, clock, ...witness, carryOut });
  const failed = (await played.runs()).filter(({ reason }) => !reason.startsWith("ok"));
  if (failed.length > 0) throw new Error(`the story does not get to its order:\n${await played.tell()}`);
  earlier = new Set((await Array.fromAsync(runs.newest())).map(({ run }) => run));
  sent.length = 0;
  await carryOut(...story.order);
  if (freezes) {
    lives[0]?.resume();
    await rest();
  }
  return played;
}
