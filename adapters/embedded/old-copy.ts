import { closeSync, fsyncSync, openSync, renameSync, rmSync } from "node:fs";
import { dirname } from "node:path";
import type { DatabaseSync } from "node:sqlite";
import { LightsoutError, messageOf } from "#events";
import { createPrivate } from "./permissions.ts";

/** Copies a store before its migration, and returns the copy's path. The copy is one whole file, which the older version can open. */
export function copyBeforeMigration(db: DatabaseSync, path: string, format: number): string {
  const copy = `${path}.format-${format}`;
  const part = `${copy}.part`;
  try {
    rmSync(part, { force: true });
    createPrivate(part);
    // Copying the file itself would miss its write-ahead log, and closing it would release the lock.
    db.prepare("VACUUM INTO ?").run(part);
    sync(part);
    renameSync(part, copy);
    sync(dirname(path));
    return copy;
  } catch (cause) {
    rmSync(part, { force: true });
    throw new LightsoutError(
      "LO_STORE_COPY",
      `${path} was not migrated, because its backup copy ${copy} cannot be written: ${messageOf(cause)}`,
      {
        hint: `Nothing was changed. Make room for a second file of that size in ${dirname(path)}, and start again`,
        cause,
      },
    );
  }
}

function sync(path: string): void {
  const descriptor = openSync(path, "r");
  try {
    fsyncSync(descriptor);
  } finally {
    closeSync(descriptor);
  }
}
