import type { DatabaseSync } from "node:sqlite";
import { LightsoutError, messageOf } from "#events";
import type { DiskSpace } from "./disk-space.ts";

const SQLITE_IOERR = 10;
const SQLITE_CORRUPT = 11;
const SQLITE_FULL = 13;

export interface WriteOptions {
  /** What is written, for the error message if the disk is full. */
  readonly what: string;
  /** Whether the write may use the disk space that is reserved for outcomes. Default false. */
  readonly reserve?: boolean;
}

/** Combines the writes of one turn of the event loop into one transaction with one sync. */
export interface Commits {
  /**
   * Runs `write` (synchronous statements only) in the turn's transaction and resolves with its result after the commit. If `write` throws,
   * only its own changes are rolled back, and the promise rejects. On a full disk, a write that may not use the reserve rejects with
   * `LO_STORE_FULL` and changes nothing.
   */
  write<T>(options: WriteOptions, write: () => T): Promise<T>;
  /** Why writes are no longer accepted. `undefined` while they are. */
  failure(): Error | undefined;
  /** Resolves when a commit has failed, but not when the store is closed. */
  readonly failed: Promise<Error>;
  /** Rejects all waiting and all later writes with `error`. */
  stop(error: Error): void;
}

interface Job {
  readonly options: WriteOptions;
  readonly write: () => unknown;
  readonly resolve: (value: unknown) => void;
  readonly reject: (error: unknown) => void;
}

type Outcome = { readonly value: unknown } | { readonly error: unknown };

/** Creates the group commit for one database. `path` is only used in messages. */
export function createCommits(db: DatabaseSync, path: string, space: DiskSpace): Commits {
  const begin = db.prepare("BEGIN IMMEDIATE");
  const commit = db.prepare("COMMIT");
  const mark = db.prepare("SAVEPOINT job");
  const keep = db.prepare("RELEASE job");
  let queue: Job[] = [];
  let failure: Error | undefined;
  const failed = Promise.withResolvers<Error>();

  function flush(): void {
    const jobs = queue;
    queue = [];
    if (failure) return;
    const low = space.low();
    const [taken, refused] = low ? split(jobs) : [jobs, []];
    refuse(refused);
    try {
      settle(taken, transact(taken));
    } catch (error) {
      if (isFull(error)) onReserve(taken);
      else fail(taken, error);
    }
    if (!low) restore();
  }

  function transact(jobs: readonly Job[]): Outcome[] {
    if (jobs.length === 0) return [];
    begin.run();
    try {
      const outcomes = jobs.map(attempt);
      commit.run();
      return outcomes;
    } catch (error) {
      if (db.isTransaction) db.exec("ROLLBACK");
      throw error;
    }
  }

  function attempt(job: Job): Outcome {
    mark.run();
    try {
      const value = job.write();
      keep.run();
      return { value };
    } catch (error) {
      // A full or failing disk aborts the whole transaction. Any other error only affects this write.
      if ([SQLITE_FULL, SQLITE_IOERR, SQLITE_CORRUPT].includes(resultCode(error)) || !db.isTransaction) throw error;
      db.exec("ROLLBACK TO job; RELEASE job");
      return { error };
    }
  }

  function onReserve(jobs: readonly Job[]): void {
    const [taken, refused] = split(jobs);
    refuse(refused);
    try {
      space.release();
      // Copies the log into the database, using the freed space, so that the log can start again at its beginning.
      db.exec("PRAGMA wal_checkpoint(RESTART)");
      settle(taken, transact(taken));
    } catch (error) {
      if (isFull(error)) refuse(taken);
      else fail(taken, error);
    }
  }

  /**
   * After a failed sync, the content of the disk is unknown. No more writes are accepted until the file has been opened and checked again.
   */
  function fail(jobs: readonly Job[], error: unknown): void {
    failure = new LightsoutError("LO_STORE_FAILED", `${path}: a commit failed: ${messageOf(error)}`, {
      hint: "Check the disk and the kernel log. Lightsout checks the file when it restarts",
      cause: error,
    });
    for (const job of jobs) job.reject(failure);
    failed.resolve(failure);
  }

  function restore(): void {
    try {
      space.restore();
    } catch {
      // There is no space for the whole reserve. Delete it, and try again with the next write.
      space.release();
    }
  }

  const refuse = (jobs: readonly Job[]) => {
    for (const job of jobs) job.reject(space.full(job.options.what));
  };

  restore();
  return {
    failure: () => failure,
    failed: failed.promise,
    write: <T>(options: WriteOptions, write: () => T) =>
      new Promise<T>((resolve, reject) => {
        if (failure) return reject(failure);
        queue.push({ options, write, resolve: resolve as (value: unknown) => void, reject });
        if (queue.length === 1) setImmediate(flush);
      }),
    stop(error) {
      failure = error;
      for (const job of queue.splice(0)) job.reject(error);
    },
  };
}

function settle(jobs: readonly Job[], outcomes: readonly Outcome[]): void {
  for (const [index, job] of jobs.entries()) {
    const outcome = outcomes[index];
    if (outcome && "value" in outcome) job.resolve(outcome.value);
    else job.reject(outcome?.error);
  }
}

function split(jobs: readonly Job[]): [Job[], Job[]] {
  return [jobs.filter((job) => job.options.reserve), jobs.filter((job) => !job.options.reserve)];
}

const resultCode = (error: unknown): number => ((error as { errcode?: number }).errcode ?? 0) % 256;
const isFull = (error: unknown): boolean => resultCode(error) === SQLITE_FULL;
