import { backoffMs } from "../util/backoff.ts";
import type { Clock } from "../util/clock.ts";
import { systemClock } from "../util/clock.ts";
import { LightsoutError } from "../util/errors.ts";
import { coalesced } from "../util/loops.ts";
import { type MemoryBucket, memoryKv, written } from "./memory-kv.ts";
import type { Appended, Bucket, EventStore, Log, LogRecord, Stop, Stream, Subject } from "./store.ts";
import { checkName, matches } from "./store.ts";

const DUPLICATE_WINDOW = 120_000;
const RETRY_FIRST = 1_000;
const RETRY_MOST = 30_000;

interface Worker {
  readonly handle: (record: LogRecord) => Promise<void>;
  busy: boolean;
  stopped: boolean;
  /** Returns the record in progress to the queue, for other workers. */
  giveBack: () => void;
}

interface Group {
  filter: Subject;
  cursor: number;
  readonly again: number[];
  readonly tries: Map<number, number>;
  workers: Worker[];
}

interface StreamState {
  kept: LogRecord[];
  /** The same records by subject, because most reads are about one subject. */
  readonly bySubject: Map<Subject, LogRecord[]>;
  last: number;
  readonly ids: Map<string, { seq: number; time: number }>;
  readonly groups: Map<string, Group>;
  readonly listeners: Set<() => void>;
}

/**
 * An event store that keeps everything in memory, for tests and for trying out functions. It gives every guarantee of `EventStore` except
 * durability. It uses only microtasks, so it works under a fake clock. Only the delay before a rejected record is delivered again (1 s,
 * doubling to 30 s) sleeps, on `clock`. Two workers share a store by using the same object. When a consumer is stopped, its record in
 * progress goes to another worker, and the result of the stopped handler is ignored.
 */
export function createMemoryStore(options: { clock?: Clock } = {}): EventStore {
  const clock = options.clock ?? systemClock;
  const states = new Map<Stream, StreamState>();
  const buckets = new Map<Bucket, MemoryBucket>();
  const closing = new AbortController();

  const open = () => {
    if (closing.signal.aborted) throw new LightsoutError("LO_STORE_CLOSED", "The memory store is closed");
  };
  const stateOf = (stream: Stream): StreamState => {
    open();
    return take(states, stream, () => ({
      kept: [],
      bySubject: new Map(),
      last: 0,
      ids: new Map(),
      groups: new Map(),
      listeners: new Set(),
    }));
  };
  const bucketOf = (bucket: Bucket): MemoryBucket => {
    open();
    return buckets.get(bucket) ?? take(buckets, bucket, () => ({ last: 0, entries: new Map(), watchers: new Set() }));
  };

  const log: Log = {
    async append(stream, subject, data, { expect, id } = {}): Promise<Appended> {
      const state = stateOf(stream);
      checkName(subject);
      const time = clock.now();
      const known = id === undefined ? undefined : state.ids.get(id);
      if (known && time - known.time < DUPLICATE_WINDOW) return { ok: true, seq: known.seq, duplicate: true };
      if (expect !== undefined && (state.bySubject.get(subject)?.at(-1)?.seq ?? 0) !== expect) return { ok: false };
      state.last += 1;
      const fresh = Object.freeze({ seq: state.last, subject, time, data: written(data) });
      state.kept.push(fresh);
      take(state.bySubject, subject, () => []).push(fresh);
      if (id !== undefined) state.ids.set(id, { seq: state.last, time });
      for (const listener of state.listeners) listener();
      return { ok: true, seq: state.last, duplicate: false };
    },
    async read(stream, filter, { after = 0, limit = Number.POSITIVE_INFINITY } = {}) {
      const state = stateOf(stream);
      if (!filter.includes("*") && !filter.includes(">")) {
        const own = state.bySubject.get(filter) ?? [];
        const first = indexAfter(own, after);
        return own.slice(first, first + limit);
      }
      const found: LogRecord[] = [];
      for (let at = indexAfter(state.kept, after); at < state.kept.length && found.length < limit; at += 1) {
        const kept = state.kept[at];
        if (kept && matches(filter, kept.subject)) found.push(kept);
      }
      return found;
    },
    async last(stream, subject) {
      return stateOf(stream).bySubject.get(subject)?.at(-1);
    },
    async position(stream) {
      return stateOf(stream).last;
    },
    async subjects(stream, filter) {
      return [...stateOf(stream).bySubject.keys()].filter((subject) => matches(filter, subject));
    },
    async follow(stream, filter, after, onRecord): Promise<Stop> {
      const state = stateOf(stream);
      let cursor = after;
      let stopped = false;
      const wake = coalesced(queueMicrotask, () => {
        for (let at = indexAfter(state.kept, cursor); at < state.kept.length && !stopped && !closing.signal.aborted; at += 1) {
          const kept = state.kept[at];
          if (!kept) continue;
          cursor = kept.seq;
          if (matches(filter, kept.subject)) onRecord(kept);
        }
      });
      state.listeners.add(wake);
      wake();
      return async () => {
        stopped = true;
        state.listeners.delete(wake);
      };
    },
    async consume(stream, filter, name, handle, atOnce = 1): Promise<Stop> {
      const state = stateOf(stream);
      const group = take(state.groups, name, () => ({ filter, cursor: 0, again: [], tries: new Map(), workers: [] }));
      group.filter = filter;
      const dispatch = coalesced(queueMicrotask, () => deliver(state, group));
      const workers = Array.from({ length: atOnce }, (): Worker => ({ handle, busy: false, stopped: false, giveBack: () => {} }));
      group.workers.push(...workers);
      state.listeners.add(dispatch);
      dispatch();
      return async () => {
        for (const worker of workers) worker.stopped = true;
        state.listeners.delete(dispatch);
        group.workers = group.workers.filter((other) => !workers.includes(other));
        for (const worker of workers) worker.giveBack();
      };
    },
    async purge(stream, subject, { keep = 0 } = {}) {
      const state = stateOf(stream);
      const mine = state.bySubject.get(subject) ?? [];
      const gone = new Set(keep === 0 ? mine : mine.slice(0, -keep));
      state.kept = state.kept.filter((kept) => !gone.has(kept));
      const left = mine.filter((kept) => !gone.has(kept));
      if (left.length > 0) state.bySubject.set(subject, left);
      else state.bySubject.delete(subject);
    },
    async trim(stream, from) {
      const state = stateOf(stream);
      state.kept = state.kept.slice(indexAfter(state.kept, from - 1));
      for (const [subject, kept] of state.bySubject) {
        const left = kept.slice(indexAfter(kept, from - 1));
        if (left.length > 0) state.bySubject.set(subject, left);
        else state.bySubject.delete(subject);
      }
    },
  };

  function deliver(state: StreamState, group: Group): void {
    while (!closing.signal.aborted) {
      const worker = group.workers.find((candidate) => !candidate.busy);
      const kept = worker && nextOf(state, group);
      if (!worker || !kept) return;
      // The chosen worker goes to the end of the list, so that workers take turns.
      group.workers = [...group.workers.filter((other) => other !== worker), worker];
      void work(state, group, worker, kept);
    }
  }

  async function work(state: StreamState, group: Group, worker: Worker, kept: LogRecord): Promise<void> {
    worker.busy = true;
    worker.giveBack = () => {
      group.again.push(kept.seq);
      deliver(state, group);
    };
    let settled = true;
    try {
      await worker.handle(kept);
    } catch {
      settled = false;
    }
    worker.busy = false;
    worker.giveBack = () => {};
    if (worker.stopped || closing.signal.aborted) return;
    if (settled) group.tries.delete(kept.seq);
    else void comeAgain(state, group, kept.seq);
    deliver(state, group);
  }

  async function comeAgain(state: StreamState, group: Group, seq: number): Promise<void> {
    const tries = (group.tries.get(seq) ?? 0) + 1;
    group.tries.set(seq, tries);
    try {
      await clock.sleep(backoffMs(RETRY_FIRST, tries - 1, RETRY_MOST), closing.signal);
    } catch {
      return;
    }
    group.again.push(seq);
    deliver(state, group);
  }

  return {
    kind: "memory",
    log,
    kv: memoryKv(bucketOf),
    async health() {
      const ok = !closing.signal.aborted;
      return { ok, detail: ok ? "memory: data is lost when this process exits" : "memory: closed" };
    },
    async close() {
      closing.abort(new LightsoutError("LO_STORE_CLOSED", "The memory store is closed"));
    },
  };
}

function nextOf(state: StreamState, group: Group): LogRecord | undefined {
  for (let seq = group.again.shift(); seq !== undefined; seq = group.again.shift()) {
    const kept = state.kept[indexAfter(state.kept, seq - 1)];
    if (kept?.seq === seq) return kept;
  }
  for (let at = indexAfter(state.kept, group.cursor); at < state.kept.length; at += 1) {
    const kept = state.kept[at];
    if (!kept) continue;
    group.cursor = kept.seq;
    if (matches(group.filter, kept.subject)) return kept;
  }
  return undefined;
}

/** The index of the first record after `seq`. Records are sorted, but purging leaves gaps. */
function indexAfter(kept: readonly LogRecord[], seq: number): number {
  let low = 0;
  let high = kept.length;
  while (low < high) {
    const middle = (low + high) >>> 1;
    if ((kept[middle]?.seq ?? Number.POSITIVE_INFINITY) > seq) high = middle;
    else low = middle + 1;
  }
  return low;
}

function take<K, V>(map: Map<K, V>, key: K, make: () => V): V {
  const found = map.get(key);
  if (found !== undefined) return found;
  const made = make();
  map.set(key, made);
  return made;
}
