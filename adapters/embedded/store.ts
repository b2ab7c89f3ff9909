import { resolve } from "node:path";
import type { DatabaseSync } from "node:sqlite";
import { type Clock, dayMs, LightsoutError, type ReadableStore, systemClock } from "#events";
import { type Commits, createCommits } from "./commit.ts";
import type { DiskSpaceOptions } from "./disk-space.ts";
import { createDiskSpace } from "./disk-space.ts";
import { createKv } from "./kv.ts";
import { createLog } from "./log.ts";
import { createReader } from "./reader.ts";
import { type Admit, checkNotEmptied, openDatabase } from "./schema.ts";

export interface EmbeddedOptions {
  /** The database file. Next to it are `-wal` (the log) and `.reserve` (disk space for outcomes). */
  readonly path: string;
  /** The site the file belongs to; written on creation, checked afterwards. */
  readonly site: string;
  readonly clock?: Clock;
  /** How long events are kept. Default 30 days; `Infinity` keeps them all. The workers clean up journals and dead letters. */
  readonly keepEventsMs?: number;
  readonly diskSpace?: DiskSpaceOptions;
  /** Called with messages about the file that people should see in the log. */
  readonly note?: (text: string) => void;
}

/**
 * Opens the event store in this process: one SQLite file, one owner, nothing to install. Promises resolve and listeners are called only
 * after the commit was synced. All writes of one turn of the event loop share one commit. Only this user can read the file and the files
 * next to it.
 *
 * Rejects with a `LightsoutError` that names the file and the remedy: `LO_STORE_OWNED` (another process has locked it), `LO_STORE_PLACE`
 * (network file system), `LO_STORE_NEWER`, `LO_STORE_RESTORING`, `LO_STORE_COPY`, `LO_STORE_CORRUPT`, `LO_STORE_FOREIGN`, `LO_STORE_SITE`, `LO_STORE_ACCESS`. On a full disk,
 * events are refused with `LO_STORE_FULL`, while the journal, claims, leases, deletions and the positions of consumers are still written.
 */
export async function createEmbeddedStore(options: EmbeddedOptions): Promise<ReadableStore> {
  checkNotEmptied(resolve(options.path));
  return openEmbedded(options).store;
}

/** Opens the store, and also returns what it is built on. */
export function openEmbedded(options: EmbeddedOptions, admit?: Admit): { store: ReadableStore; db: DatabaseSync; commits: Commits } {
  const { site, clock = systemClock, keepEventsMs = 30 * dayMs } = options;
  const path = resolve(options.path);
  const db = openDatabase(path, site, options.note, admit);
  const space = createDiskSpace(path, options.diskSpace);
  const closing = new AbortController();
  const commits = createCommits(db, path, space);
  const store: ReadableStore = {
    kind: "embedded",
    reader: createReader(db, path),
    log: createLog({ db, commits, clock, closing: closing.signal, keepEvents: keepEventsMs }),
    kv: createKv(db, commits, closing.signal),
    async health() {
      const failure = commits.failure();
      if (failure) return { ok: false, detail: `embedded: ${failure.message}` };
      const free = `${Math.floor(space.free() / 2 ** 20)} MiB free`;
      if (space.low()) return { ok: false, detail: `embedded: ${path}: ${free}: new events are refused until there is room` };
      return { ok: true, detail: `embedded: SQLite ${process.versions.sqlite ?? ""} at ${path}, ${free}` };
    },
    space: async () => space.level(),
    failed: commits.failed,
    async close() {
      if (closing.signal.aborted) return;
      const closed = new LightsoutError("LO_STORE_CLOSED", `${path} is closed`);
      closing.abort(closed);
      commits.stop(closed);
      db.close();
    },
  };
  return { store, db, commits };
}
