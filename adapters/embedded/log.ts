import type { DatabaseSync } from "node:sqlite";
import {
  type Appended,
  allStreams,
  type Clock,
  checkName,
  coalesced,
  hasWildcard,
  jsonText,
  type Log,
  type LogRecord,
  type Stop,
  type Stream,
  type Subject,
} from "#events";
import type { Commits } from "./commit.ts";
import { createConsumers } from "./consumers.ts";
import type { StreamTable } from "./stream-table.ts";
import { BATCH, prepareStatements } from "./stream-table.ts";

/** The `Log` port requires at least two minutes. Older ids are deleted from time to time. */
const DUPLICATE_WINDOW = 120_000;
const SWEEP_EVERY = 60_000;
const SWEEP_LIMIT = 1_000;

export interface LogOptions {
  readonly db: DatabaseSync;
  readonly commits: Commits;
  readonly clock: Clock;
  /** Aborted when the store closes. */
  readonly closing: AbortSignal;
  /** How long events are kept, in milliseconds. */
  readonly keepEvents: number;
}

/** The log in one SQLite file. */
export function createLog({ db, commits, clock, closing, keepEvents }: LogOptions): Log {
  const tables = new Map(
    allStreams.map((stream) => [stream, { stream, records: prepareStatements(db, stream), listeners: new Set<() => void>() }]),
  );
  const knownId = db.prepare("SELECT seq, time FROM ids WHERE stream = ? AND id = ?");
  const keepId = db.prepare("INSERT OR REPLACE INTO ids (stream, id, seq, time) VALUES (?, ?, ?, ?)");
  const dropIds = db.prepare("DELETE FROM ids WHERE time < ?");
  const consumers = createConsumers({ db, commits, clock, closing });
  let swept = Number.NEGATIVE_INFINITY;

  const tableOf = (stream: Stream): StreamTable => {
    closing.throwIfAborted();
    const table = tables.get(stream);
    if (!table) throw new TypeError(`${String(stream)} is not a stream`);
    return table;
  };

  function store(table: StreamTable, subject: Subject, text: string, { expect, id }: { expect?: number; id?: string }): Appended {
    const time = clock.now();
    const known = id === undefined ? undefined : knownId.get(table.stream, id);
    if (known && time - Number(known.time) < DUPLICATE_WINDOW) return { ok: true, seq: Number(known.seq), duplicate: true };
    if (expect !== undefined && table.records.lastSeq(subject) !== expect) return { ok: false };
    const seq = table.records.insert(subject, time, text);
    if (id !== undefined) keepId.run(table.stream, id, seq, time);
    return { ok: true, seq, duplicate: false };
  }

  /** Deletes old ids and a limited number of old events, so that no commit takes long. */
  function sweep(): void {
    if (clock.mono() - swept < SWEEP_EVERY) return;
    swept = clock.mono();
    const now = clock.now();
    dropIds.run(now - 2 * DUPLICATE_WINDOW);
    tables.get("events")?.records.expire(now - keepEvents, SWEEP_LIMIT);
  }

  return {
    async append(stream, subject, data, options = {}) {
      const table = tableOf(stream);
      checkName(subject);
      const text = jsonText(data);
      const what = `${stream} record ${subject}`;
      const answer = await commits.write({ what, reserve: stream === "journal" }, () => {
        sweep();
        return store(table, subject, text, options);
      });
      if (answer.ok && !answer.duplicate) for (const listener of table.listeners) listener();
      return answer;
    },
    async read(stream, filter, { after = 0, limit = Number.POSITIVE_INFINITY } = {}) {
      const { records } = tableOf(stream);
      if (!hasWildcard(filter)) return records.of(filter, after, limit === Number.POSITIVE_INFINITY ? -1 : limit);
      if (startsExact(filter)) return records.below(filter, after, limit);
      const found: LogRecord[] = [];
      for (let cursor = after, more = true; more && found.length < limit; ) {
        const batch = records.scan(filter, cursor, BATCH);
        found.push(...batch.found);
        cursor = batch.last;
        more = batch.more;
      }
      return found.slice(0, limit);
    },
    async last(stream, subject) {
      return tableOf(stream).records.last(subject);
    },
    async position(stream) {
      return tableOf(stream).records.position();
    },
    async subjects(stream, filter) {
      return tableOf(stream).records.subjects(filter);
    },
    async follow(stream, filter, after, onRecord) {
      return follow(tableOf(stream), filter, after, onRecord, closing);
    },
    async consume(stream, filter, name, handle, atOnce = 1) {
      return consumers.consume(tableOf(stream), filter, name, handle, atOnce);
    },
    async purge(stream, subject, { keep = 0 } = {}) {
      const { records } = tableOf(stream);
      await commits.write({ what: `purge of ${subject}`, reserve: true }, () => records.remove(subject, keep));
      consumers.readAgain();
    },
    async trim(stream, from) {
      const { records } = tableOf(stream);
      await commits.write({ what: `trim of ${stream}`, reserve: true }, () => records.trim(from));
      consumers.readAgain();
    },
  };
}

function follow(table: StreamTable, filter: Subject, after: number, onRecord: (record: LogRecord) => void, closing: AbortSignal): Stop {
  let cursor = after;
  let stopped = false;
  const wake = coalesced(setImmediate, () => {
    if (stopped || closing.aborted) return;
    const { found, last, more } = table.records.scan(filter, cursor, BATCH);
    cursor = last;
    for (const record of found) {
      if (stopped) return;
      onRecord(record);
    }
    if (more) wake();
  });
  table.listeners.add(wake);
  wake();
  return async () => {
    stopped = true;
    table.listeners.delete(wake);
  };
}

/** Whether the matching subjects are adjacent in the index. */
const startsExact = (filter: Subject): boolean => !/^[*>](\.|$)/.test(filter);
