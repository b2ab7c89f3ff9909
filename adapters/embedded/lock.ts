import { readFileSync, statSync } from "node:fs";
import type { DatabaseSync } from "node:sqlite";
import { LightsoutError } from "#events";

/** SQLite's result code if another process has locked the file. */
export const SQLITE_BUSY = 5;

/**
 * Makes this process the only owner of the file until it ends. The kernel holds the lock, so it is released even if the process is killed.
 * Throws `LO_STORE_OWNED` if another process has locked the file.
 *
 * Nothing else in this process may open the database file: POSIX drops a process's locks on a file when *any* descriptor of it is closed.
 */
export function lockDatabase(db: DatabaseSync, path: string): void {
  try {
    // In exclusive mode SQLite keeps the lock that its first write takes, and needs no shared-memory file next to the log.
    db.exec("PRAGMA locking_mode = EXCLUSIVE");
    db.exec("PRAGMA journal_mode = WAL");
    db.exec("BEGIN EXCLUSIVE; COMMIT");
  } catch (error) {
    if ((error as { errcode?: number }).errcode !== SQLITE_BUSY) throw error;
    const pid = ownerOf(path);
    throw new LightsoutError("LO_STORE_OWNED", `${path} is locked by another process${pid === undefined ? "" : ` (pid ${pid})`}`, {
      hint: "Only one process can open an embedded store. Use the lightsout command, which talks to that process over HTTP, or stop the process first. To run several instances, use the nats store",
      cause: error,
    });
  }
}

/** The id of the process that has locked the file, as Linux reports it. `undefined` if it is unknown. */
export function ownerOf(path: string): number | undefined {
  try {
    const { ino } = statSync(path);
    const line = readFileSync("/proc/locks", "utf8")
      .split("\n")
      .find((candidate) => candidate.includes(`:${ino} `));
    const pid = Number(/(?:READ|WRITE)\s+(\d+)\s/.exec(line ?? "")?.[1]);
    return pid > 0 ? pid : undefined;
  } catch {
    return undefined;
  }
}
