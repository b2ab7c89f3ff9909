import { type EventStore, outcomeOfRun, type RunSummary, shareReadings } from "#events";

/** The results of finished runs, by function. */
export interface Results {
  /** The latest runs by function, the newest first. Runs in which the function did nothing are left out. */
  readonly recent: ReadonlyMap<string, readonly RunSummary[]>;
  /** The latest failed run by function, however many runs have followed it. */
  readonly failures: ReadonlyMap<string, LastFailure>;
  /** The latest run that a loop limit or a budget refused, for each cause. For a budget, also for each machine. */
  readonly refused: readonly RunSummary[];
}

interface LastFailure {
  readonly run: RunSummary;
  readonly hasSucceededSince: boolean;
}

const perFunction = 10;
/** The maximum number of finished runs that one call reads. */
const maxRead = 5000;
const pageSize = 500;

/**
 * Returns a function that reads the results. Each call reads only the runs that have finished since the last call.
 *
 * @param onRun called with each of those runs, and called again with the same run if the read has to be repeated
 */
export function followResults({ log }: EventStore, onRun?: (run: RunSummary) => Promise<void>): () => Promise<Results> {
  const recent = new Map<string, RunSummary[]>();
  const refused = new Map<string, RunSummary>();
  const failures = new Map<string, LastFailure>();
  let after = 0;
  const add = (run: RunSummary): void => {
    const { fault, idle, status } = outcomeOfRun(run) ?? {};
    if (!idle) recent.set(run.function, [run, ...(recent.get(run.function) ?? [])].slice(0, perFunction));
    const failure = failures.get(run.function);
    if (!idle && status === "failed") failures.set(run.function, { run, hasSucceededSince: false });
    if (!idle && status === "ok" && failure) failures.set(run.function, { ...failure, hasSucceededSince: true });
    if (fault && fault.kind !== "error") refused.set(JSON.stringify([fault, fault.kind === "budget" && run.key]), run);
  };
  return shareReadings(async () => {
    const end = await log.position("runs");
    // The index was rebuilt and its positions start again, so read it from the beginning.
    if (end < after) {
      after = 0;
      recent.clear();
      failures.clear();
    }
    after = Math.max(after, end - maxRead);
    while (after < end) {
      const records = await log.read("runs", ">", { after, limit: pageSize });
      for (const { data } of records) await onRun?.(data as unknown as RunSummary);
      for (const { data } of records) add(data as unknown as RunSummary);
      after = records.at(-1)?.seq ?? end;
    }
    return { recent, failures, refused: [...refused.values()] };
  });
}
