// The one reader of a silent machine. It has no loop: callers say how old a reading may be, and share the reading in flight. So a slow BMC
// sets the pace, and a caller's timeout is never taken for a silent BMC.
import {
  answerOrReason,
  type GapFinding,
  ifAnswered,
  isMissedReading,
  type Life,
  type LifeMark,
  milliseconds,
  minuteMs,
  present,
  raceAbort,
} from "#events";
import type { Ports } from "../define/define.ts";
import { hindranceOfReport } from "../rules/recovery/preconditions.ts";
import {
  type BmcReading,
  firstSightings,
  isGapHarmless,
  nextSightings,
  provesNoRestart,
  type Sightings,
  type Suspicion,
} from "../rules/recovery/sightings.ts";

export type WatcherPorts = Pick<Ports, "cluster" | "history" | "inventory" | "os" | "power">;

type Part = "signs" | "activity" | "power";

/** The parts that a caller needs, each with its age limit in milliseconds. The power and the boot signal end every reading. */
export type Needs = Partial<Record<Part, number>>;

/** What the watcher knows of one silence. It is plain data, so that it can outlast a reload. */
export interface LossWatch {
  seen: Sightings;
  readonly readAt: Partial<Record<Part, number>>;
  /** The BMC's last answer, and its longest silence since the last complete reading. */
  answeredAt: number;
  gapMs: number;
  /** How long the BMC's answers took in the last reading. */
  tookMs: number;
  /** The BMC has missed a call. */
  hasMissed?: boolean;
  /** A recovery on this instance has asked, so the readings go into the machine's stored `life`. */
  isRecorded?: boolean;
}

interface Flight {
  readonly done: Promise<void>;
  waiting: number;
}

/** Each instance has one `history`, which its runs, guards and controllers share. */
const byInstance = new WeakMap<Ports["history"], Map<string, LossWatch>>();
const flights = new WeakMap<LossWatch, Flight>();

/** A watch that nobody has read for this long is from an earlier silence. */
const forgottenMs = 5 * minuteMs;
const longestPauseMs = 15_000;

/** The watches of this instance, by machine. */
export function watchesOf({ history }: Pick<Ports, "history">): Map<string, LossWatch> {
  const watches = byInstance.get(history) ?? new Map<string, LossWatch>();
  byInstance.set(history, watches);
  return watches;
}

/** A watch without readings. */
export function createWatch(now: number, suspicion?: Suspicion): LossWatch {
  const seen = firstSightings(now, suspicion);
  return { seen, readAt: {}, answeredAt: seen.since, gapMs: 0, tookMs: 0 };
}

/** A watch without the suspicion of this one. It keeps the reset time, without which a missed call would count as a start. */
export function withoutSuspicion({ answeredAt, gapMs, isRecorded = false, seen }: LossWatch, now: number): LossWatch {
  const watch = createWatch(now);
  return { ...watch, seen: { ...watch.seen, lastReset: seen.lastReset }, answeredAt, gapMs, isRecorded };
}

/** The machine's watch. Begins one if there is none. */
export function watchOf(machine: string, ports: WatcherPorts): LossWatch {
  const now = ports.history.mono();
  const known = watchesOf(ports).get(machine);
  if (known && (flights.has(known) || now - (known.readAt.power ?? known.seen.since) < forgottenMs)) return known;
  const watch = createWatch(now);
  watchesOf(ports).set(machine, watch);
  return watch;
}

/** The pause between two readings that leaves a slow BMC most of its time for other requests, such as those of the fence. */
export const pauseAfter = ({ tookMs }: LossWatch): number => Math.min(longestPauseMs, 2 * tookMs);

/** Returns the sightings when they are as new as the caller needs. `signal` ends only the caller's wait, and not the reading. */
export async function readLost(machine: string, needs: Needs, ports: WatcherPorts, signal?: AbortSignal): Promise<Sightings> {
  const watch = watchOf(machine, ports);
  const askedAt = ports.history.mono();
  const isStale = (part: Part): boolean => {
    const [readAt, maxAgeMs] = [watch.readAt[part], needs[part]];
    return maxAgeMs !== undefined && (readAt === undefined || askedAt - readAt >= maxAgeMs);
  };
  for (let isOwn = false; !isOwn; ) {
    const parts = (["signs", "activity", "power"] as const).filter(isStale);
    if (parts.length === 0) break;
    isOwn = !flights.has(watch);
    const flight = flights.get(watch) ?? { waiting: 0, done: read(machine, watch, parts, ports).finally(() => flights.delete(watch)) };
    flights.set(watch, flight);
    flight.waiting += 1;
    try {
      await (signal ? raceAbort(flight.done, signal) : flight.done);
    } finally {
      flight.waiting -= 1;
    }
  }
  return watch.seen;
}

async function read(machine: string, watch: LossWatch, parts: readonly Part[], ports: WatcherPorts): Promise<void> {
  const before = watch.seen;
  const signs = parts.includes("signs") ? await ports.os.signsOfLife(machine) : undefined;
  // After a failure, nothing that the BMC has said before counts, so its activity is read again.
  const needsActivity = parts.includes("activity") || (typeof before.last?.bmc === "string" && watch.readAt.activity !== undefined);
  const withActivity = needsActivity && !signs?.some(({ answered }) => answered);
  const bmc = await answerOrReason(() => readBmc(machine, watch, withActivity, ports));
  if (typeof bmc === "string" && isAbandoned(watch)) return;
  const endedAt = ports.history.mono();
  const seen = nextSightings(before, { endedAt, signs, bmc });
  await record(machine, watch, markOf(seen), ports, typeof bmc !== "string" && isGapHarmless(before, bmc) ? "harmless" : undefined);
  watch.seen = seen;
  Object.assign(watch.readAt, { power: endedAt }, signs && { signs: endedAt }, withActivity && { activity: endedAt });
  if (typeof bmc !== "string") watch.gapMs = 0;
}

/** If nobody waits for a reading, this instance may be closing its connections, so a failure says nothing about the BMC. */
const isAbandoned = (watch: LossWatch): boolean => flights.get(watch)?.waiting === 0;

async function readBmc(machine: string, watch: LossWatch, withActivity: boolean, ports: WatcherPorts): Promise<BmcReading> {
  const { history } = ports;
  const { seen } = watch;
  const bmc = ports.power.of(machine);
  watch.tookMs = 0;
  const ask = async <Answer>(call: () => Promise<Answer> | Answer): Promise<Answer> => {
    const askedAt = history.mono();
    const answer = await call();
    watch.gapMs = Math.max(watch.gapMs, askedAt - watch.answeredAt);
    watch.answeredAt = history.mono();
    watch.tookMs += watch.answeredAt - askedAt;
    return answer;
  };
  /** Repeats a missed call once, so that it does not cost a whole reading. A BMC that was silent before gets no second timeout. */
  const askTwice = <Answer>(call: () => Promise<Answer> | Answer): Promise<Answer> =>
    ask(call).catch(async (error: unknown) => {
      const wasSilent = typeof seen.last?.bmc === "string" && watch.answeredAt < seen.last.endedAt;
      if (!isMissedReading(error) || wasSilent || isAbandoned(watch)) throw error;
      watch.hasMissed = true;
      await record(machine, watch, { power: "silent" }, ports);
      return await ask(call);
    });

  const activity = withActivity ? await askTwice(() => bmc.activity()) : undefined;
  const status = await askTwice(() => bmc.state());
  if (status.state === "off") return { activity, status, gapMs: watch.gapMs };
  const boot = seen.signalIs === "unknown" ? undefined : seen.suspicion?.boot;
  const signals = boot && (await ifAnswered(() => askTwice(() => bmc.bootSignals?.({ withLog: boot.kind === "log" }))));
  const readReset = async (): Promise<string | undefined> =>
    (await bmc.capabilities()).has("last-reset") ? await askTwice(() => bmc.lastReset()) : undefined;
  const signalsAt = history.mono();
  const needsReset = seen.lastReset === undefined || !provesNoRestart(seen, signals);
  // Without the reset time, a missed call counts as a start and costs a whole grace period, so it is worth a second round.
  const readAgain = (error: unknown): Promise<string | undefined> => (isMissedReading(error) ? readReset() : Promise.reject(error));
  const lastReset = needsReset ? await ifAnswered(() => readReset().catch(readAgain)) : undefined;
  return { activity, status, signals, signalsAt, lastReset, gapMs: watch.gapMs };
}

function markOf({ activity, hasRestarted, last }: Sightings): LifeMark {
  if (!last) return {};
  if (typeof last.bmc === "string") return { power: "silent" };
  const { lastReset, status } = last.bmc;
  const power = status.seems ?? status.state;
  return {
    ...present({ lastReset, power: power === "unknown" ? undefined : power, signalMoved: hasRestarted }),
    ...(activity && { activity: hindranceOfReport(activity) ?? null }),
  };
}

/** A reading that outlasts its watch is not recorded, because the machine has returned meanwhile. */
async function record(machine: string, watch: LossWatch, mark: LifeMark, ports: WatcherPorts, gap?: GapFinding): Promise<void> {
  if (watch.isRecorded && watchesOf(ports).get(machine) === watch)
    await ports.history.noteLife(machine, mark, await graceMsOf(machine, ports), gap);
}

/** Adds `mark` to the machine's stored `life`. From the first call on, the watcher's readings are recorded there too. */
export async function recordLife(machine: string, mark: LifeMark, ports: WatcherPorts): Promise<Life | undefined> {
  const watch = watchOf(machine, ports);
  const unrecorded = watch.isRecorded ? {} : { ...present({ lastReset: watch.seen.lastReset }), ...markOf(watch.seen) };
  watch.isRecorded = true;
  return await ports.history.noteLife(machine, { ...unrecorded, ...mark }, await graceMsOf(machine, ports));
}

/** The machine's grace period in milliseconds. */
export async function graceMsOf(machine: string, { inventory }: Pick<Ports, "inventory">): Promise<number> {
  await inventory.learnPatience?.(machine);
  return milliseconds(inventory.patience(machine));
}
