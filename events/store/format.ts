import { LightsoutError } from "../util/errors.ts";

/**
 * The format of what this version writes, in either kind of store and in backups. Raise it whenever an older version would misread a
 * record, even if no table or stream changes. Format 3 has runs whose journals must not be replayed.
 */
export const storeFormat = 3;

/** What a store records about itself. */
export interface StoreState {
  readonly format: number;
  /** Set from the first write of a restore until its last. */
  readonly restoring?: boolean;
}

/** Throws `LO_STORE_NEWER` if a newer version has written the store. */
export function checkFormat(where: string, format: number): void {
  if (format <= storeFormat) return;
  throw new LightsoutError(
    "LO_STORE_NEWER",
    `${where} was written by a newer Lightsout: its format is ${format}, and this version supports up to ${storeFormat}`,
    { hint: "Run the newer version, or restore a backup made before the upgrade (docs/how-to/backup.md)" },
  );
}

/** Throws `LO_STORE_NEWER` or `LO_STORE_RESTORING` unless this version may use the store. */
export function checkUsable(where: string, { format, restoring }: StoreState): void {
  checkFormat(where, format);
  if (!restoring) return;
  throw new LightsoutError("LO_STORE_RESTORING", `${where} contains only part of a backup, because a restore has not finished`, {
    hint: "If no restore is running, run it again: lightsout store restore <file>",
  });
}
