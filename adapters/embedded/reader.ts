import { existsSync } from "node:fs";
import { DatabaseSync } from "node:sqlite";
import { LightsoutError, type StoreReader, type Stream } from "#events";
import { entryOf } from "./kv.ts";
import { lockDatabase } from "./lock.ts";
import { checkFile, checkNotEmptied, schemaOf, toStoreError } from "./schema.ts";
import { BATCH, prepareStatements, type StreamStatements } from "./stream-table.ts";

/** Reads an open database. No statement stays open between two calls, so writes go on meanwhile. */
export function createReader(db: DatabaseSync, path: string): StoreReader {
  const tables = new Map<Stream, StreamStatements>();
  /** `undefined` for a stream that an older format lacks. */
  const tableOf = (stream: Stream): StreamStatements | undefined => {
    if (!tables.has(stream) && db.prepare("SELECT 1 FROM sqlite_schema WHERE name = ?").get(`log_${stream}`))
      tables.set(stream, prepareStatements(db, stream));
    return tables.get(stream);
  };
  return {
    kind: "embedded",
    where: path,
    format: schemaOf(db, path),
    position: async (stream) => tableOf(stream)?.position() ?? 0,
    page: async (stream, after) => tableOf(stream)?.scan(">", after, BATCH).found ?? [],
    journal: async (subject) => tableOf("journal")?.of(subject, 0, Number.MAX_SAFE_INTEGER) ?? [],
    async settled(name) {
      const unsettled = db.prepare("SELECT min(seq) - 1 AS seq FROM unsettled WHERE stream = 'events' AND name = ?").get(name);
      const delivered = db.prepare("SELECT position FROM consumers WHERE stream = 'events' AND name = ?").get(name);
      return Number(unsettled?.seq ?? delivered?.position ?? 0);
    },
    async *entries(bucket) {
      const next = db.prepare("SELECT key, value, revision FROM entries WHERE bucket = ? AND key > ? ORDER BY key LIMIT ?");
      for (let after: string | undefined = ""; after !== undefined; ) {
        const entries: ReturnType<typeof entryOf>[] = next.all(bucket, after, BATCH).map(entryOf);
        yield* entries;
        after = entries.at(-1)?.key;
      }
    },
  };
}

/**
 * Locks a store that no process has open, to read it. Neither creates nor migrates it. Throws `LO_STORE_ABSENT`, or what opening the store
 * throws.
 */
export function openEmbeddedReader(path: string, site: string): StoreReader & { close(): Promise<void> } {
  const absent = new LightsoutError("LO_STORE_ABSENT", `There is no store at ${path}`, {
    hint: "Specify the configuration with --config, and use the service's STATE_DIRECTORY",
  });
  if (!existsSync(path)) throw absent;
  checkNotEmptied(path);
  let db: DatabaseSync | undefined;
  try {
    const opened = new DatabaseSync(path, { timeout: 0 });
    db = opened;
    lockDatabase(db, path);
    db.exec("PRAGMA query_only = ON");
    if (checkFile(db, path, site) === 0) throw absent;
    return { ...createReader(db, path), close: async () => opened.close() };
  } catch (error) {
    db?.close();
    throw toStoreError(error, path);
  }
}
