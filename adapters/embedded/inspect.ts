import { accessSync, constants, existsSync, statfsSync } from "node:fs";
import { dirname } from "node:path";
import { DatabaseSync } from "node:sqlite";
import type { Json } from "#events";
import { sharedFileSystem } from "./disk-space.ts";
import { ownerOf, SQLITE_BUSY } from "./lock.ts";
import { checkFile, checkNotEmptied, toStoreError } from "./schema.ts";

/** File systems that lose their files at a restart. Numbers: linux/magic.h. */
const VOLATILE: ReadonlyMap<number, string> = new Map([
  [0x01021994, "tmpfs"],
  [0x858458f6, "ramfs"],
]);

/** The place where a store is, or would be created. */
export interface StoreFolder {
  /** The folder, or its nearest existing parent. */
  readonly folder: string;
  readonly writable: boolean;
  /** The name of the file system if locks are not reliable on it. */
  readonly shared?: string;
  /** The name of the file system if it loses its files at a restart. */
  readonly volatile?: string;
  readonly freeBytes: number;
}

/** Checks the folder of a store's file. Creates nothing. */
export function inspectStoreFolder(path: string): StoreFolder {
  let folder = dirname(path);
  while (!existsSync(folder) && dirname(folder) !== folder) folder = dirname(folder);
  const { bavail, bsize, type } = statfsSync(folder);
  const shared = sharedFileSystem(type);
  const volatile = VOLATILE.get(type >>> 0);
  return {
    folder,
    writable: mayWrite(folder) && (!existsSync(path) || mayWrite(path)),
    freeBytes: bavail * bsize,
    ...(shared !== undefined && { shared }),
    ...(volatile !== undefined && { volatile }),
  };
}

function mayWrite(path: string): boolean {
  try {
    accessSync(path, constants.W_OK);
    return true;
  } catch {
    return false;
  }
}

/** The state of a store's file. `owned` means that another process has locked it, so nothing was read. */
export type StoreInspection =
  | { readonly is: "absent" }
  | { readonly is: "owned"; readonly pid: number | undefined }
  /** `settings` holds the values of the requested keys. */
  | { readonly is: "free"; readonly journal: string; readonly schema: number; readonly settings: ReadonlyMap<string, Json> };

/**
 * Reads a store that no other process has locked. Changes nothing, and closes it at once. Throws the same errors as opening it:
 * `LO_STORE_CORRUPT`, `LO_STORE_NEWER`, `LO_STORE_RESTORING`, `LO_STORE_FOREIGN`, `LO_STORE_SITE`, `LO_STORE_ACCESS`.
 *
 * @param options.keys the keys to read from the bucket `settings`
 */
export function inspectStore(path: string, options: { site: string; keys: readonly string[] }): StoreInspection {
  if (!existsSync(path)) return { is: "absent" };
  checkNotEmptied(path);
  let db: DatabaseSync | undefined;
  try {
    // Do not open it read-only: SQLite would then leave the files of a write-ahead log behind.
    db = new DatabaseSync(path, { timeout: 0 });
    db.exec("PRAGMA query_only = ON");
    const schema = checkFile(db, path, options.site);
    const journal = String(db.prepare("PRAGMA journal_mode").get()?.journal_mode);
    if (schema === 0) return { is: "free", journal, schema, settings: new Map() };
    const entry = db.prepare("SELECT value FROM entries WHERE bucket = 'settings' AND key = ?");
    const settings = options.keys.flatMap((key) => {
      const value = entry.get(key)?.value;
      return value === undefined ? [] : [[key, JSON.parse(String(value)) as Json] as const];
    });
    return { is: "free", journal, schema, settings: new Map(settings) };
  } catch (error) {
    if ((error as { errcode?: number }).errcode === SQLITE_BUSY) return { is: "owned", pid: ownerOf(path) };
    throw toStoreError(error, path);
  } finally {
    db?.close();
  }
}
