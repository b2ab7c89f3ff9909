import type { CloudEvent, EventDefinition } from "../catalogue/define-event.ts";
import { shadowsBuiltin } from "../catalogue/shadowing.ts";
import { createRecords, followBucket } from "../store/records.ts";
import { decodeToken, type EventStore, encodeToken, type Kv, type KvEntry, type Log, type LogRecord, type Stream } from "../store/store.ts";
import { LightsoutError } from "../util/errors.ts";
import type { Json } from "../util/json.ts";
import type { Obligation } from "./journal.ts";
import { outcomeOfRun, type RunOutcome } from "./outcome.ts";
import type { Switched } from "./power-latest.ts";

/** A run as lists show it. It is derived from the run's journal, so it may lag behind and can be rebuilt. */
export interface RunSummary {
  readonly run: string;
  readonly function: string;
  readonly key: string;
  /** The subject of the run's journal. */
  readonly subject: string;
  /** `lsowner` is set if it is a site's own event with the name of a built-in one. */
  readonly event: { readonly type: string; readonly id: string; readonly source: string; readonly lsowner?: "site" };
  readonly worker: string;
  readonly status: "queued" | "running" | "waiting" | "asking" | "parked" | "finished";
  readonly reason: string;
  /** How it ended. Summaries that earlier releases stored lack this, so read it with `outcomeOfRun`. */
  readonly outcome?: RunOutcome;
  /** The guard that holds the run back. */
  readonly guard?: string;
  /** The run that must end before this one can continue. */
  readonly behind?: string;
  /** The error of the device for which a recovery waits. */
  readonly stalled?: string;
  /** The run's sleeps outlast its timeout. These are its key, and the machines that it has worked on. */
  readonly overdue?: readonly string[];
  /** The step at which the run is parked has certainly had no effect. */
  readonly hadNoEffect?: true;
  readonly step?: string;
  /** The display title of `step`, if it has one. */
  readonly title?: string;
  /** ISO 8601. When the run checks again by itself, at the latest. Absent only if the run is parked or finished. */
  readonly nextWake?: string;
  readonly startedAt: string;
  readonly updatedAt: string;
  /** While it is open: how it has last switched its machine. */
  readonly switched?: Switched;
  readonly obligations: readonly Obligation[];
  /** The number of journal entries from which this was made (default 0). A late write by an earlier owner has fewer and is ignored. */
  readonly entries?: number;
}

/** What the summary of a run says of its event. The function decides whose it is, because an event may be older than the built-in name. */
export function eventInSummary({ id, lsowner, source, type }: CloudEvent<unknown>, on: EventDefinition | undefined): RunSummary["event"] {
  const isSites = on?.type === type ? shadowsBuiltin(on) : lsowner === "site";
  return { type, id, source, ...(isSites && { lsowner: "site" }) };
}

/** The largest expected difference between two workers' clocks. Subtract it when you compare one worker's time with runs of others. */
export const maxClockSkewMs = 3_600_000;

/** The index of runs. Runs that have finished are kept apart from the others, because there are months of them. */
export interface Runs {
  /** @param key what the run is about, such as a machine. Without it, a run that has finished is searched for among all of them */
  get(run: string, key?: string): Promise<RunSummary | undefined>;
  /**
   * The runs that have not finished.
   *
   * @param key only the runs about this, such as a machine. The others are not read
   */
  open(key?: string): Promise<RunSummary[]>;
  /** The run, unless it has finished. */
  unfinished(run: string): Promise<RunSummary | undefined>;
  /** The runs about one key, such as a machine, that have not finished or that finished after `since`, the newest first. */
  since(since: number, key: string): Promise<RunSummary[]>;
  /**
   * The runs that have not finished, then the others, the last finished first. Reads only as many as are used.
   *
   * @param key only the runs about this, such as a machine
   */
  newest(key?: string): AsyncIterable<RunSummary>;
  /** @deprecated Reads every run. Use `open` or `newest`. */
  all(): Promise<RunSummary[]>;
  /** The run whose id has this prefix. Throws LO_RUN_AMBIGUOUS if there are several. */
  find(prefix: string): Promise<RunSummary | undefined>;
  /** Adds a run to the index and returns the entry's revision. If the run is already there, changes nothing and returns `undefined`. */
  begin(summary: RunSummary): Promise<number | undefined>;
  /** Replaces an entry if it is still at `revision`, and returns the new revision. Otherwise returns `undefined`. */
  replace(summary: RunSummary, revision: number): Promise<number | undefined>;
  /** Changes the entry of a run that has not finished. */
  set(run: string, change: (now: RunSummary) => RunSummary | undefined): Promise<void>;
  /** Moves a run to the finished runs. A run finishes only once, however often this is called. */
  finish(summary: RunSummary): Promise<void>;
  hasFinished(run: Pick<RunSummary, "key" | "run">): Promise<boolean>;
  /** Removes the entry of a run that has not finished. */
  drop(run: string): Promise<void>;
  /** Whether the index was lost, or was never complete. */
  isIncomplete(): Promise<boolean>;
  /** Records that every run is in the index. */
  complete(): Promise<void>;
}

/** The key of the record that shows that the index is complete. If the bucket is lost, so is this record. */
export const completeKey = "complete";

/** How many finished runs are read at a time. */
const page = 100;
/** How many runs an error names. */
const maxNamed = 5;

const finishedSubject = ({ key, run }: Pick<RunSummary, "key" | "run">) => `${encodeToken(key)}.${run}`;
function summaryOf({ data }: LogRecord): RunSummary {
  const summary = data as unknown as RunSummary;
  const outcome = outcomeOfRun(summary);
  return outcome && !summary.outcome ? { ...summary, outcome } : summary;
}
const newestFirst = (one: RunSummary, other: RunSummary) => (one.startedAt < other.startedAt ? 1 : -1);

/** The keys and ids of the finished runs, from their subjects alone. */
export async function finishedRunNames({ log }: EventStore, key?: string): Promise<Pick<RunSummary, "key" | "run">[]> {
  const subjects = await log.subjects("runs", `${key === undefined ? "*" : encodeToken(key)}.*`);
  return subjects.map((subject) => subject.split(".")).map(([token = "", run = ""]) => ({ key: decodeToken(token), run }));
}

export function createRuns(store: EventStore): Runs {
  const { kv, log } = store;
  const records = createRecords<RunSummary>(kv, "runs");
  const replace: Runs["replace"] = (summary, revision) => kv.put("runs", summary.run, summary as unknown as Json, revision);
  const hasFinished: Runs["hasFinished"] = async (run) => (await log.last("runs", finishedSubject(run))) !== undefined;
  const unfinished: Runs["unfinished"] = async (run) => (await records.get(run))?.value;
  const idsByKey = followOpenRuns(kv);
  const open: Runs["open"] = async (key) => {
    if (key === undefined) return (await records.all()).filter((record) => record.key !== completeKey).map(({ value }) => value);
    const ids = [...((await idsByKey()).get(key) ?? [])];
    return (await Promise.all(ids.map(unfinished))).filter((run) => run !== undefined);
  };
  const get: Runs["get"] = async (run, key) => {
    const now = await unfinished(run);
    if (now) return now;
    const [subject] = key === undefined ? await log.subjects("runs", `*.${run}`) : [finishedSubject({ key, run })];
    const finished = subject === undefined ? undefined : await log.last("runs", subject);
    return finished && summaryOf(finished);
  };
  const newest: Runs["newest"] = async function* (key) {
    const begun = (await open(key)).toSorted(newestFirst);
    yield* begun;
    // While a run finishes, it is briefly listed as both open and finished.
    const known = new Set(begun.map(({ run }) => run));
    for await (const summary of key === undefined ? finishedRuns(log) : finishedRunsOf(log, key))
      if (!known.has(summary.run)) yield summary;
  };
  return {
    get,
    open,
    unfinished,
    async since(since, key) {
      const found: RunSummary[] = [];
      for await (const run of newest(key)) {
        if (run.status === "finished" && Date.parse(run.updatedAt) < since) break;
        found.push(run);
      }
      return found.toSorted(newestFirst);
    },
    newest,
    all: () => Array.fromAsync(newest()),
    async find(prefix) {
      const unfinished = (await open()).map(({ run }) => run);
      const finished = (await log.subjects("runs", "*.*")).map((subject) => subject.split(".")[1] ?? "");
      const [found, ...others] = new Set([...unfinished, ...finished].filter((run) => run.startsWith(prefix)));
      if (found === undefined || others.length === 0) return found === undefined ? undefined : get(found);
      const some = [found, ...others].slice(0, maxNamed).join(", ");
      const all = `${some}${others.length < maxNamed ? "" : ", …"}`;
      throw new LightsoutError("LO_RUN_AMBIGUOUS", `${others.length + 1} run ids start with "${prefix}": ${all}`, {
        hint: "Use a longer prefix",
      });
    },
    begin: (summary) => replace(summary, 0),
    replace,
    async set(run, change) {
      await records.change(run, (now) => now && change(now));
    },
    async finish(summary) {
      await log.append("runs", finishedSubject(summary), summary as unknown as Json, { expect: 0 });
      await records.change(summary.run, () => null);
    },
    hasFinished,
    async drop(run) {
      await records.change(run, () => null);
    },
    isIncomplete: async () => (await kv.get("runs", completeKey)) === undefined,
    async complete() {
      // Without this record, the next start only searches again.
      await kv.put("runs", completeKey, {}, 0).catch(() => undefined);
    },
  };
}

/**
 * Returns a function that reads the ids of the open runs, by what they are about. It misses none that is in the store, but may name runs
 * that have finished. Each call reads only the entries that were written since the last one, because hundreds of recoveries ask at once.
 */
function followOpenRuns(kv: Kv): () => Promise<ReadonlyMap<string, ReadonlySet<string>>> {
  const add = (ids: Map<string, Set<string>>, { key: run, value }: KvEntry) => {
    const { key } = value as unknown as RunSummary;
    if (run !== completeKey) ids.set(key, (ids.get(key) ?? new Set<string>()).add(run));
  };
  return followBucket(kv, "runs", () => new Map(), add);
}

/** All finished runs, the last finished first. */
async function* finishedRuns(log: Log): AsyncGenerator<RunSummary> {
  for (let before: number | undefined, more = true; more; ) {
    const { older, records } = await readNewest(log, "runs", { before, limit: page });
    yield* records.map(summaryOf);
    before = records.at(-1)?.seq;
    more = older;
  }
}

/** The finished runs about one key, the last finished first. Reads backwards from the end, in windows that grow by a factor of four. */
async function* finishedRunsOf(log: Log, key: string): AsyncGenerator<RunSummary> {
  let end = (await log.position("runs")) + 1;
  for (let size = 1000; end > 1; size *= 4) {
    const from = Math.max(1, end - size);
    const records = await log.read("runs", `${encodeToken(key)}.*`, { after: from - 1 });
    const until = end;
    yield* records
      .filter(({ seq }) => seq < until)
      .toReversed()
      .map(summaryOf);
    end = from;
  }
}

/** The newest records of a stream before position `before`, at most `limit`, the newest first. */
export async function readNewest(
  log: Log,
  stream: Stream,
  { before = Number.POSITIVE_INFINITY, limit }: { readonly before?: number | undefined; readonly limit: number },
): Promise<{ readonly records: readonly LogRecord[]; readonly older: boolean }> {
  const [oldest] = await log.read(stream, ">", { limit: 1 });
  const first = oldest?.seq ?? Number.POSITIVE_INFINITY;
  const found: LogRecord[] = [];
  // Reads as many positions as are still needed, and continues with older ones if some have no record.
  for (let end = Math.min(before, (await log.position(stream)) + 1); end > first && found.length < limit; ) {
    const from = Math.max(first, end - (limit - found.length));
    const records = await log.read(stream, ">", { after: from - 1, limit: end - from });
    const until = end;
    found.unshift(...records.filter(({ seq }) => seq < until));
    end = from;
  }
  return { records: found.toReversed(), older: (found[0]?.seq ?? 0) > first };
}
