import { mkdirSync, rmSync, statSync } from "node:fs";
import { dirname } from "node:path";
import { DatabaseSync } from "node:sqlite";
import { checkFormat, checkUsable, LightsoutError, type StoreState, shellWord, storeFormat } from "#events";
import { checkFileSystem } from "./disk-space.ts";
import { lockDatabase } from "./lock.ts";
import { copyBeforeMigration } from "./old-copy.ts";
import { createPrivate, restrictAccess } from "./permissions.ts";

/** "LOUT": marks the file as a store of Lightsout in SQLite's header. */
const APPLICATION_ID = 0x4c4f5554;

/** Each entry upgrades the schema by one version, up to `storeFormat`. Never edit an entry that was released: add a new one. */
const MIGRATIONS: readonly string[] = [
  ["events", "journal", "dead"]
    .map(
      (stream) => `
      CREATE TABLE log_${stream} (seq INTEGER PRIMARY KEY AUTOINCREMENT, subject TEXT NOT NULL, time INTEGER NOT NULL, data TEXT NOT NULL);
      CREATE INDEX log_${stream}_subject ON log_${stream} (subject, seq);`,
    )
    .join("") +
    `
      CREATE TABLE ids (stream TEXT NOT NULL, id TEXT NOT NULL, seq INTEGER NOT NULL, time INTEGER NOT NULL, PRIMARY KEY (stream, id));
      CREATE INDEX ids_time ON ids (time);
      CREATE TABLE consumers (stream TEXT NOT NULL, name TEXT NOT NULL, position INTEGER NOT NULL, PRIMARY KEY (stream, name));
      CREATE TABLE unsettled (stream TEXT NOT NULL, name TEXT NOT NULL, seq INTEGER NOT NULL, PRIMARY KEY (stream, name, seq));
      CREATE TABLE entries (
        revision INTEGER PRIMARY KEY AUTOINCREMENT, bucket TEXT NOT NULL, key TEXT NOT NULL, value TEXT NOT NULL, UNIQUE (bucket, key)
      );
      CREATE TABLE about (site TEXT NOT NULL);`,
  `
      CREATE TABLE log_runs (seq INTEGER PRIMARY KEY AUTOINCREMENT, subject TEXT NOT NULL, time INTEGER NOT NULL, data TEXT NOT NULL);
      CREATE INDEX log_runs_subject ON log_runs (subject, seq);`,
  "ALTER TABLE about ADD COLUMN restoring INTEGER NOT NULL DEFAULT 0;",
];

/** Throws if a file of this or an older format must not be used. It is called before anything is changed. */
export type Admit = (db: DatabaseSync, path: string) => void;

const admitWhole: Admit = (db, path) => checkUsable(path, stateOf(db, path));

/**
 * Opens the store's file, and creates it and its folder if needed. Locks the file, turns on the write-ahead log and a sync for every
 * commit, checks the pages, upgrades the schema, and removes the access of other users. Every error names the file and what to do.
 *
 * @param note called if the file was migrated, or if other users could read it until now
 */
export function openDatabase(path: string, site: string, note: (text: string) => void = () => undefined, admit?: Admit): DatabaseSync {
  let db: DatabaseSync | undefined;
  let existed = true;
  try {
    mkdirSync(dirname(path), { recursive: true, mode: 0o700 });
    checkFileSystem(path);
    existed = !createPrivate(path);
    db = new DatabaseSync(path, { timeout: 0 });
    // Lock the file first: while another process writes to it, it must not even be checked.
    lockDatabase(db, path);
    db.exec("PRAGMA synchronous = FULL; PRAGMA journal_size_limit = 16777216");
    // A large write would otherwise need a temporary file. In a read-only container there is no folder for it, and the commit would fail.
    db.exec("PRAGMA temp_store = MEMORY");
    migrate(db, path, checkFile(db, path, site, admit), note);
    checkSite(db, path, site);
    // Only change the mode of a file that is known to be a store of Lightsout, not that of another program's database.
    if (existed) restrictAccess(path, note);
    return db;
  } catch (error) {
    db?.close();
    // The next start would take the new file for a store that has lost its content.
    if (!existed && sizeOf(path) === 0) rmSync(path);
    throw toStoreError(error, path);
  }
}

function sizeOf(path: string): number | undefined {
  try {
    const stats = statSync(path);
    return stats.isFile() ? stats.size : undefined;
  } catch {
    // Opening the file reports why it cannot be read.
    return undefined;
  }
}

/**
 * Throws `LO_STORE_CORRUPT` if the file exists and has no content. Call it before SQLite opens the file: SQLite takes a file of 0 or 1 bytes
 * for a new database, and deletes its write-ahead log.
 */
export function checkNotEmptied(path: string): void {
  const size = sizeOf(path);
  if (size === undefined || size > 1) return;
  throw new LightsoutError(
    "LO_STORE_CORRUPT",
    `${path} is empty (${size === 0 ? "0 bytes" : "1 byte"}): any holds and runs that it had are lost`,
    {
      hint: `Restore a backup with: lightsout store restore <backup>. To start with a new store, delete the file: rm ${shellWord(path, "path")}`,
    },
  );
}

/** Returns the format of the file, 0 if it is new. Throws if it is damaged, newer, not this site's store, or not admitted. */
export function checkFile(db: DatabaseSync, path: string, site: string, admit: Admit = admitWhole): number {
  checkPages(db, path);
  const format = schemaOf(db, path);
  if (format === 0) return format;
  belongsTo(db, path, site);
  admit(db, path);
  return format;
}

/** What a file that is not new records about itself. */
export const stateOf = (db: DatabaseSync, path: string): StoreState => ({
  format: schemaOf(db, path),
  restoring: db.prepare("SELECT * FROM about").get()?.restoring === 1,
});

/** Throws `LO_STORE_CORRUPT` if SQLite finds a damaged page. */
function checkPages(db: DatabaseSync, path: string): void {
  const found = Object.values(db.prepare("PRAGMA quick_check(1)").get() ?? {})[0];
  if (found !== "ok") throw corrupt(path, String(found));
}

/** The version of the file's schema. Throws if the file belongs to a newer Lightsout or to another program. */
export function schemaOf(db: DatabaseSync, path: string): number {
  const version = numberOf(db, "user_version");
  checkFormat(path, version);
  const tables = Number(db.prepare("SELECT count(*) AS n FROM sqlite_schema").get()?.n);
  if (tables > 0 && numberOf(db, "application_id") !== APPLICATION_ID) {
    throw new LightsoutError("LO_STORE_FOREIGN", `${path} is another program's SQLite database`, {
      hint: "Use a different file for the store",
    });
  }
  return version;
}

function migrate(db: DatabaseSync, path: string, format: number, note: (text: string) => void): void {
  if (format === storeFormat) return;
  const copy = format === 0 ? undefined : copyBeforeMigration(db, path, format);
  const steps = MIGRATIONS.slice(format).join("\n");
  db.exec(`BEGIN; ${steps} PRAGMA application_id = ${APPLICATION_ID}; PRAGMA user_version = ${storeFormat}; COMMIT`);
  if (copy)
    note(
      `${path} was migrated from format ${format} to ${storeFormat}. The old file is ${copy}: delete it once you no longer need to roll back`,
    );
}

function checkSite(db: DatabaseSync, path: string, site: string): void {
  if (!belongsTo(db, path, site)) db.prepare("INSERT INTO about (site) VALUES (?)").run(site);
}

/** Whether the file is marked with this site. Returns false if it has no mark yet. Throws `LO_STORE_SITE` if it belongs to another site. */
function belongsTo(db: DatabaseSync, path: string, site: string): boolean {
  const known = db.prepare("SELECT site FROM about").get()?.site;
  if (known !== undefined && known !== site) {
    throw new LightsoutError("LO_STORE_SITE", `${path} belongs to site ${String(known)}, not ${site}`, {
      hint: "Use a separate file for each site, or correct the site's name",
    });
  }
  return known !== undefined;
}

function numberOf(db: DatabaseSync, pragma: string): number {
  return Number(Object.values(db.prepare(`PRAGMA ${pragma}`).get() ?? {})[0]);
}

/**
 * Converts an error of SQLite to a `LightsoutError` that names the file. SQLite's primary result codes: 8 SQLITE_READONLY, 11
 * SQLITE_CORRUPT, 14 SQLITE_CANTOPEN, 26 SQLITE_NOTADB.
 */
export function toStoreError(error: unknown, path: string): unknown {
  if (error instanceof LightsoutError || !(error instanceof Error)) return error;
  const primary = ((error as { errcode?: number }).errcode ?? 14) & 0xff;
  if (primary === 11 || primary === 26) return corrupt(path, error.message, error);
  if (primary !== 8 && primary !== 14)
    return new LightsoutError("LO_STORE_OPEN", `${path} cannot be opened: ${error.message}`, { cause: error });
  return new LightsoutError("LO_STORE_ACCESS", `${path} cannot be written: ${error.message}`, {
    hint: `Specify a file, and give this user write access to it and to ${dirname(path)}`,
    cause: error,
  });
}

function corrupt(path: string, found: string, cause?: unknown): LightsoutError {
  return new LightsoutError("LO_STORE_CORRUPT", `${path} is damaged: ${found}`, {
    hint: "Nothing was changed. Move the file and its -wal file away, then run: lightsout store restore <backup>. Without a backup, Lightsout starts with no holds, freeze, drills or open runs, so create the STOP file first",
    ...(cause === undefined ? {} : { cause }),
  });
}
