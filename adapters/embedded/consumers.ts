import type { DatabaseSync } from "node:sqlite";
import { backoffMs, type Clock, coalesced, type LogRecord, type Stop, type Subject } from "#events";
import type { Commits } from "./commit.ts";
import type { StreamTable } from "./stream-table.ts";
import { BATCH } from "./stream-table.ts";

const RETRY_FIRST = 1_000;
const RETRY_MAX = 30_000;

export interface ConsumersOptions {
  readonly db: DatabaseSync;
  readonly commits: Commits;
  readonly clock: Clock;
  /** Aborted when the store closes. */
  readonly closing: AbortSignal;
}

/** The durable consumers of one database. Workers share them. */
export interface Consumers {
  /** Adds `atOnce` workers to the consumer `name`. Each worker handles one record at a time. */
  consume(table: StreamTable, filter: Subject, name: string, handle: (record: LogRecord) => Promise<void>, atOnce: number): Stop;
  /** Discards records that were read but not delivered yet. Call it after records were removed. */
  readAgain(): void;
}

interface Worker {
  readonly handle: (record: LogRecord) => Promise<void>;
  holds: number | undefined;
  stopped: boolean;
}

/**
 * One durable consumer. The stored state means: all records up to `position` were delivered, and all of them were settled except those in
 * the table `unsettled`. The state is written when a record is settled, together with the records that are unsettled at that moment.
 */
interface Group {
  readonly table: StreamTable;
  readonly name: string;
  filter: Subject;
  position: number;
  /** Read but not delivered yet. */
  readonly ahead: LogRecord[];
  /** Delivered but not settled, with the number of times that each record was rejected. */
  readonly out: Map<number, number>;
  /** The records in `out` that are due to be delivered again. */
  readonly again: number[];
  readonly workers: Worker[];
  readonly wake: () => void;
  /** The records in `out` that are stored in the table `unsettled`. */
  readonly noted: Set<number>;
  /** Settled records that the next commit writes. */
  settling: { readonly seqs: number[]; readonly written: Promise<void> } | undefined;
}

/** Creates the consumers of one database. If a handler finishes after its worker was stopped, its record is not settled. */
export function createConsumers({ db, commits, clock, closing }: ConsumersOptions): Consumers {
  const groups = new Map<string, Group>();
  const placed = db.prepare("SELECT position FROM consumers WHERE stream = ? AND name = ?");
  const noted = db.prepare("SELECT seq FROM unsettled WHERE stream = ? AND name = ? ORDER BY seq");
  const place = db.prepare("INSERT OR REPLACE INTO consumers (stream, name, position) VALUES (?, ?, ?)");
  const note = db.prepare("INSERT OR IGNORE INTO unsettled (stream, name, seq) VALUES (?, ?, ?)");
  const drop = db.prepare("DELETE FROM unsettled WHERE stream = ? AND name = ? AND seq = ?");

  function groupOf(table: StreamTable, filter: Subject, name: string): Group {
    const { stream } = table;
    const key = `${stream} ${name}`;
    const found = groups.get(key);
    if (found) return found;
    const unsettled = noted.all(stream, name).map((row) => Number(row.seq));
    const group: Group = {
      table,
      name,
      filter,
      position: Number(placed.get(stream, name)?.position ?? 0),
      ahead: [],
      out: new Map(unsettled.map((seq) => [seq, 0])),
      again: unsettled,
      workers: [],
      noted: new Set(unsettled),
      settling: undefined,
      wake: coalesced(setImmediate, () => deliver(group)),
    };
    table.listeners.add(group.wake);
    groups.set(key, group);
    return group;
  }

  function deliver(group: Group): void {
    while (!closing.aborted) {
      const worker = group.workers.find((candidate) => candidate.holds === undefined);
      const record = worker && next(group);
      if (!worker || !record) return;
      // Move the busy worker to the end, so that workers take turns.
      group.workers.splice(group.workers.indexOf(worker), 1);
      group.workers.push(worker);
      void work(group, worker, record);
    }
  }

  function next(group: Group): LogRecord | undefined {
    const { records } = group.table;
    for (let seq = group.again.shift(); seq !== undefined; seq = group.again.shift()) {
      const record = records.one(seq);
      if (record) return record;
      group.out.delete(seq);
    }
    const { ahead } = group;
    if (ahead.length === 0) {
      const { found, last, more } = records.scan(group.filter, group.position, BATCH);
      ahead.push(...found);
      // No record in this batch matches the filter. Continue in a later turn of the event loop.
      if (found.length === 0) group.position = last;
      if (found.length === 0 && more) group.wake();
    }
    const record = ahead.shift();
    if (!record) return undefined;
    group.position = record.seq;
    group.out.set(record.seq, 0);
    return record;
  }

  async function work(group: Group, worker: Worker, record: LogRecord): Promise<void> {
    worker.holds = record.seq;
    const rejections = group.out.get(record.seq) ?? 0;
    let settled = true;
    try {
      await worker.handle(record);
      if (!worker.stopped) await settle(group, record.seq);
    } catch {
      settled = false;
      if (!worker.stopped) group.out.set(record.seq, rejections + 1);
    }
    if (worker.stopped || closing.aborted) return;
    worker.holds = undefined;
    group.wake();
    if (!settled) await redeliverLater(group, record.seq, rejections);
  }

  async function redeliverLater(group: Group, seq: number, rejections: number): Promise<void> {
    try {
      await clock.sleep(backoffMs(RETRY_FIRST, rejections, RETRY_MAX), closing);
    } catch {
      return;
    }
    group.again.push(seq);
    group.wake();
  }

  /** Records that are settled in the same turn of the event loop are written together. */
  function settle(group: Group, seq: number): Promise<void> {
    if (group.settling) {
      group.settling.seqs.push(seq);
      return group.settling.written;
    }
    const seqs = [seq];
    let others: readonly number[] = [];
    const written = commits
      .write({ what: `position ${group.name}`, reserve: true }, () => {
        group.settling = undefined;
        others = put(group, seqs);
      })
      .then(() => {
        for (const one of seqs) group.noted.delete(one);
        for (const other of others) if (group.out.has(other)) group.noted.add(other);
      });
    group.settling = { seqs, written };
    return written;
  }

  /** Writes the state. Returns the records that it added to `unsettled`. Runs again if the commit is retried. */
  function put({ name, noted, out, position, table: { stream } }: Group, seqs: readonly number[]): readonly number[] {
    // Remove these records here, not after the commit: another call in the same transaction must not add them to `unsettled`.
    for (const seq of seqs) {
      out.delete(seq);
      if (noted.has(seq)) drop.run(stream, name, seq);
    }
    place.run(stream, name, position);
    const others = [...out.keys()].filter((seq) => !noted.has(seq));
    for (const seq of others) note.run(stream, name, seq);
    return others;
  }

  return {
    readAgain() {
      for (const group of groups.values()) group.ahead.length = 0;
    },
    consume(table, filter, name, handle, atOnce) {
      const group = groupOf(table, filter, name);
      group.filter = filter;
      group.ahead.length = 0;
      const workers = Array.from({ length: atOnce }, (): Worker => ({ handle, holds: undefined, stopped: false }));
      group.workers.push(...workers);
      group.wake();
      return async () => {
        for (const worker of workers) {
          worker.stopped = true;
          const at = group.workers.indexOf(worker);
          if (at >= 0) group.workers.splice(at, 1);
          if (worker.holds !== undefined) group.again.push(worker.holds);
          worker.holds = undefined;
        }
        group.wake();
      };
    },
  };
}
