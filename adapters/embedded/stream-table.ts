import type { DatabaseSync, StatementSync } from "node:sqlite";
import { type Json, type LogRecord, matches, type Stream, type Subject } from "#events";

/** The table of one stream. Reads are synchronous and only see committed data, because transactions are synchronous too. */
export interface StreamStatements {
  /** Searches the next `limit` records after `seq` for those that match `filter`. */
  scan(filter: Subject, seq: number, limit: number): Scan;
  of(subject: Subject, after: number, limit: number): LogRecord[];
  /** The records after `after` that match a filter whose first token is no wildcard. */
  below(filter: Subject, after: number, limit: number): LogRecord[];
  one(seq: number): LogRecord | undefined;
  last(subject: Subject): LogRecord | undefined;
  lastSeq(subject: Subject): number;
  position(): number;
  subjects(filter: Subject): Subject[];
  insert(subject: Subject, time: number, text: string): number;
  remove(subject: Subject, keep: number): void;
  /** Removes all records before position `from`. */
  trim(from: number): void;
  /** Removes at most `limit` of the oldest records, if they were received before `time`. */
  expire(time: number, limit: number): void;
}

export interface Scan {
  readonly found: LogRecord[];
  /** The position of the last record that was searched. */
  readonly last: number;
  /** Whether there may be more records after `last`. */
  readonly more: boolean;
}

/** Prepares the statements for the table of one stream. */
export function prepareStatements(db: DatabaseSync, stream: Stream): StreamStatements {
  const table = `log_${stream}`;
  const all = "seq, subject, time, data";
  const after = db.prepare(`SELECT ${all} FROM ${table} WHERE seq > ? ORDER BY seq LIMIT ?`);
  const of = db.prepare(`SELECT ${all} FROM ${table} WHERE subject = ? AND seq > ? ORDER BY seq LIMIT ?`);
  const below = db.prepare(`SELECT ${all} FROM ${table} WHERE subject >= ? AND subject < ? AND seq > ? ORDER BY seq`);
  const one = db.prepare(`SELECT ${all} FROM ${table} WHERE seq = ?`);
  const last = db.prepare(`SELECT ${all} FROM ${table} WHERE subject = ? ORDER BY seq DESC LIMIT 1`);
  const lastSeq = db.prepare(`SELECT max(seq) AS seq FROM ${table} WHERE subject = ?`);
  const position = db.prepare("SELECT seq FROM sqlite_sequence WHERE name = ?");
  const subjects = db.prepare(
    `SELECT DISTINCT subject FROM ${table} WHERE subject >= ? AND subject < ? AND subject GLOB ? ORDER BY subject`,
  );
  const insert = db.prepare(`INSERT INTO ${table} (subject, time, data) VALUES (?, ?, ?)`);
  const remove = db.prepare(
    `DELETE FROM ${table} WHERE subject = ? AND seq NOT IN (SELECT seq FROM ${table} WHERE subject = ? ORDER BY seq DESC LIMIT ?)`,
  );
  const trim = db.prepare(`DELETE FROM ${table} WHERE seq < ?`);
  const expire = db.prepare(`DELETE FROM ${table} WHERE time < ? AND seq IN (SELECT seq FROM ${table} ORDER BY seq LIMIT ?)`);
  const recordOf = (row: Record<string, unknown>): LogRecord => ({
    seq: Number(row.seq),
    subject: String(row.subject),
    time: Number(row.time),
    data: dataOf(stream, String(row.data)),
  });
  const optional = (statement: StatementSync, key: number | string): LogRecord | undefined => {
    const row = statement.get(key);
    return row && recordOf(row);
  };
  return {
    scan(filter, seq, limit) {
      const rows = after.all(seq, limit);
      const found = rows.filter((row) => matches(filter, String(row.subject))).map(recordOf);
      return { found, last: Number(rows.at(-1)?.seq ?? seq), more: rows.length === limit };
    },
    of: (subject, seq, limit) => of.all(subject, seq, limit).map(recordOf),
    below(filter, seq, limit) {
      const found: LogRecord[] = [];
      for (const row of below.iterate(...prefixRange(filter), seq)) {
        if (found.length >= limit) break;
        if (matches(filter, String(row.subject))) found.push(recordOf(row));
      }
      return found;
    },
    one: (seq) => optional(one, seq),
    last: (subject) => optional(last, subject),
    lastSeq: (subject) => Number(lastSeq.get(subject)?.seq ?? 0),
    position: () => Number(position.get(table)?.seq ?? 0),
    subjects(filter) {
      // Names contain no character that GLOB reads in another way. `*` also matches dots there, so this only narrows the search.
      const found = subjects.all(...prefixRange(filter), filter.replace(/>$/, "*")).map((row) => String(row.subject));
      return found.filter((subject) => matches(filter, subject));
    },
    insert: (subject, time, text) => Number(insert.run(subject, time, text).lastInsertRowid),
    remove: (subject, keep) => void remove.run(subject, subject, keep),
    trim: (from) => void trim.run(from),
    expire: (time, limit) => void expire.run(time, limit),
  };
}

/**
 * The range of subjects that start with the filter's tokens before its first wildcard. Names are ASCII, and `~` sorts after all characters
 * in them.
 */
function prefixRange(filter: Subject): [string, string] {
  const tokens = filter.split(".");
  const wild = tokens.findIndex((token) => token === "*" || token === ">");
  const prefix = (wild < 0 ? tokens : tokens.slice(0, wild)).join(".");
  return [prefix, `${prefix}~`];
}

/** A damaged event or dead letter is read as its text. A damaged record of a run throws, because without it an act could be repeated. */
function dataOf(stream: Stream, text: string): Json {
  try {
    return JSON.parse(text) as Json;
  } catch (error) {
    if (stream === "events" || stream === "dead") return text;
    throw error;
  }
}

/** A stream of an open database: its table, and the listeners for new records. */
export interface StreamTable {
  readonly stream: Stream;
  readonly records: StreamStatements;
  readonly listeners: Set<() => void>;
}

/** How many records are read in one turn of the event loop. */
export const BATCH = 256;
