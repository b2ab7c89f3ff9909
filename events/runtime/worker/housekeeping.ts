import type { Entry } from "../../runs/journal.ts";
import type { RunSummary, Runs } from "../../runs/runs.ts";
import { dayMs, hourMs } from "../../util/duration.ts";
import type { RuntimeContext } from "../context.ts";
import type { Controller, Round } from "../controller/controller.ts";

/** How long finished runs and dead letters are kept. */
export interface Retention {
  /** How long finished runs stay readable. Default 90 days. */
  readonly finishedMs: number;
  /**
   * How long the last entry of a finished run's journal is kept. As long as it exists, sending the run's event again starts nothing.
   * Default one year: events themselves are kept for 30 days, and no sender retries for months.
   */
  readonly lastEntryMs: number;
  /** How long dead letters are kept. Default 90 days. */
  readonly lettersMs: number;
  /** How many dead letters are kept at most. The oldest are removed first. Default 10,000. */
  readonly letters: number;
}

export const defaultRetention: Retention = { finishedMs: 90 * dayMs, lastEntryMs: 365 * dayMs, lettersMs: 90 * dayMs, letters: 10_000 };

/** Removes old runs and dead letters once an hour. */
export function cleanupController(runtime: Pick<RuntimeContext, "clock" | "settings" | "store">, runs: Runs, keep: Retention): Controller {
  const chores = [tidyRuns, tidyUnstarted, tidyLastEntries, tidyDeadLetters, tidyReleases];
  return {
    name: "cleanup",
    task: "remove old runs from the store",
    runsOn: "all",
    everyMs: hourMs,
    firstAfterMs: hourMs,
    reconcile: ({ each, progress }) => each(chores, 1, (tidy) => tidy({ ...runtime, progress }, keep, runs)),
  };
}

const tidyReleases = ({ clock, settings }: Pick<RuntimeContext, "clock" | "settings">): Promise<void> =>
  settings.forgetReleases(clock.now() - dayMs);

const atOnce = 50;

type LongChore = Pick<RuntimeContext, "clock" | "store"> & Pick<Round, "progress">;

/**
 * Removes runs that finished long ago. The last journal entry of each run stays, so that sending its event again still starts nothing.
 * Journals of unfinished runs are never touched, however old. The index has finished runs in the order in which they finished.
 */
async function tidyRuns({ store: { log }, clock, progress }: LongChore, { finishedMs }: Retention): Promise<void> {
  const before = clock.now() - finishedMs;
  for (;;) {
    progress();
    const records = await log.read("runs", ">", { limit: atOnce });
    const old = records.filter(({ time }) => time <= before);
    for (const { data } of old) await log.purge("journal", (data as unknown as RunSummary).subject, { keep: 1 });
    const last = old.at(-1);
    if (last) await log.trim("runs", last.seq + 1);
    if (old.length < atOnce) return;
  }
}

/** Removes index entries whose run has not started for a day: its event was lost. */
async function tidyUnstarted({ store, clock }: Pick<RuntimeContext, "clock" | "store">, _: Retention, runs: Runs): Promise<void> {
  for (const { run, subject, updatedAt } of await runs.open()) {
    if (clock.now() - Date.parse(updatedAt) < dayMs) continue;
    if ((await store.log.last("journal", subject)) === undefined) await runs.drop(run);
  }
}

/**
 * Removes the last journal entries of runs that `tidyRuns` has removed. They are at the beginning of the stream, so the only other entries
 * read are those of old unfinished runs.
 */
async function tidyLastEntries({ store: { log }, clock, progress }: LongChore, { finishedMs, lastEntryMs }: Retention): Promise<void> {
  const before = clock.now() - Math.max(finishedMs, lastEntryMs);
  for (let after = 0; ; ) {
    progress();
    const records = await log.read("journal", ">", { after, limit: atOnce });
    for (const { data, subject, time } of records) {
      if (time >= before) return;
      if ((data as unknown as Entry).is === "finished") await log.purge("journal", subject);
    }
    const last = records.at(-1);
    if (!last) return;
    after = last.seq;
  }
}

/** Removes dead letters that are too old or too many. */
async function tidyDeadLetters(
  { store: { log }, clock }: Pick<RuntimeContext, "clock" | "store">,
  { letters, lettersMs }: Retention,
): Promise<void> {
  const before = clock.now() - lettersMs;
  const end = (await log.position("dead")) + 1;
  // Dead letters are sorted by time. A binary search finds the first one that is new enough to keep.
  let from = Math.max(1, end - letters);
  for (let to = end; from < to; ) {
    const middle = Math.floor((from + to) / 2);
    const [record] = await log.read("dead", ">", { after: middle - 1, limit: 1 });
    if (record && record.time < before) from = record.seq + 1;
    else to = middle;
  }
  const [oldest] = await log.read("dead", ">", { limit: 1 });
  if (oldest && oldest.seq < from) await log.trim("dead", from);
}
