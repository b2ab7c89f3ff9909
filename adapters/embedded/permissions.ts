import { chmodSync, closeSync, openSync, realpathSync, statSync } from "node:fs";
import { LightsoutError, shellWord } from "#events";

/**
 * The endings of the database and of the files next to it. SQLite creates `-wal` and `-shm` with the mode of the database, and never
 * changes their mode later.
 */
const endings = ["", "-wal", "-shm", "-journal", ".reserve"];

/**
 * Creates an empty file that only this user can read, before SQLite writes to it. Returns false if the file already exists, and does not
 * open it then.
 */
export function createPrivate(path: string): boolean {
  try {
    closeSync(openSync(path, "wx", 0o600));
    return true;
  } catch (error) {
    if ((error as NodeJS.ErrnoException).code === "EEXIST") return false;
    throw error;
  }
}

/** The mode of a file that other users may read or write, such as `0644`. `undefined` if they may not, or if there is no file. */
function sharedMode(path: string): string | undefined {
  const mode = statSync(path, { throwIfNoEntry: false })?.mode ?? 0;
  return (mode & 0o077) === 0 ? undefined : (mode & 0o7777).toString(8).padStart(4, "0");
}

/** Removes the access of other users to a store and the files next to it. Throws `LO_STORE_ACCESS` if a file belongs to another user. */
export function restrictAccess(path: string, note: (text: string) => void): void {
  // SQLite keeps its files next to the database itself, not next to a link to it.
  const database = realpathSync(path);
  for (const file of endings.map((end) => database + end)) {
    const mode = sharedMode(file);
    if (mode === undefined) continue;
    try {
      // Change the mode by path: closing a descriptor of the database would release its lock.
      chmodSync(file, 0o600);
    } catch (cause) {
      throw new LightsoutError("LO_STORE_ACCESS", `${file} can be read by other users (mode ${mode}), and belongs to another user`, {
        hint: `Restrict it to the user that runs Lightsout: chown <user> ${shellWord(file, "path")}; chmod 600 ${shellWord(file, "path")}`,
        cause,
      });
    }
    note(`${file} could be read by other users of this host (mode ${mode}); now only its owner can read it`);
  }
}
