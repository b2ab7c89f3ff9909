import type { StoredEvent } from "../../bus/bus.ts";
import { runReleased } from "../../catalogue/run.ts";
import { isEventOf } from "../../catalogue/shadowing.ts";
import { isFinished, journalFormat, journalSubject, RunLostError, readJournal } from "../../runs/journal.ts";
import { isReleased, ownerOf } from "../../runs/journal-queries.ts";
import type { Runs } from "../../runs/runs.ts";
import { createLeaseWatch, type LeaseTimes } from "../../store/leases.ts";
import { explain } from "../../util/errors.ts";
import type { RuntimeContext } from "../context.ts";
import type { Controller } from "../controller/controller.ts";
import { type Input, withRest } from "../controller/inputs.ts";
import { crashesAtTakeover } from "../run/crashes.ts";
import type { ActiveRuns } from "./active-runs.ts";
import type { Admission } from "./admission.ts";
import type { OrphanScan } from "./orphan-scan.ts";
import type { RunSignals } from "./signals.ts";
import { forgetStranded, handleStranded } from "./stranded.ts";

/** Whether the lease of a worker has expired. */
type Expired = (worker: string) => Promise<boolean>;

/** The parts of a worker that are needed to start runs and take them over. */
export interface WorkerParts {
  readonly runtime: RuntimeContext;
  readonly runs: Runs;
  readonly active: ActiveRuns;
  readonly admission: Admission;
  readonly signals: RunSignals;
  readonly orphans: OrphanScan;
  /** Resolves as soon as this worker holds a lease. */
  readonly leased: () => Promise<void>;
  /** Whether this worker has or had the id. It gets a new one when it loses its lease. */
  readonly isOwn: (worker: string) => boolean;
  /** Aborts when the worker must take no more runs. */
  readonly halted: AbortSignal;
}

/**
 * Takes over the runs of dead workers, and runs that this worker has given up. While there are other workers, it checks their leases as
 * often as they are renewed. It checks the runs only when the scan says that some may have no worker.
 */
export function takeoverController(parts: WorkerParts, times: LeaseTimes): Controller {
  const { orphans, runtime } = parts;
  const { expired } = createLeaseWatch(runtime.store, runtime.clock, times);
  const otherLeases: Input = (onChange) => runtime.store.kv.watch("leases", (worker) => worker !== runtime.worker() && onChange());
  return withRest(
    { clock: runtime.clock, inputs: [otherLeases, orphans.changes] },
    {
      name: "takeover",
      task: "take over the runs of stopped instances",
      runsOn: "all",
      isCritical: true,
      everyMs: times.heartbeatMs,
      gatherMs: 0,
      // A lease is seen to expire only if it is checked without a gap, so a failed round is retried at the same interval.
      retryMs: times.heartbeatMs,
      async reconcile({ progress }): Promise<number> {
        try {
          const living = await scanOnce(parts, expired, progress);
          const isAlone = living.size === 1 && living.has(runtime.worker());
          return Math.max(times.heartbeatMs, isAlone ? orphans.untilDueMs() : 0);
        } catch (error) {
          orphans.request();
          throw error;
        }
      },
    },
  );
}

/** Returns the living workers. */
async function scanOnce(parts: WorkerParts, expired: Expired, progress: () => void): Promise<ReadonlySet<string>> {
  const { active, halted, leased, orphans, runs, runtime } = parts;
  await leased();
  const living = new Set<string>();
  for (const { key: worker } of await runtime.store.kv.list("leases")) {
    orphans.saw(worker);
    if (worker === runtime.worker() || !(await expired(worker))) living.add(worker);
  }
  const orphaned = async (owner: string) => owner === runtime.worker() || (!living.has(owner) && (await expired(owner)));
  for (const run of orphans.takeSignalled()) {
    const found = await runs.unfinished(run);
    if (found && found.status !== "finished") await takeOver(parts, run, found.subject, orphaned);
  }
  if (!orphans.isDue(living)) return living;
  // Runs are taken over one by one, so the runs of added functions come last. A recovery must not wait behind thousands of them.
  const added = new Set(runtime.specs.flatMap(({ id, own }) => (own === "added" ? id : [])));
  const open = (await runs.open()).toSorted((one, other) => Number(added.has(one.function)) - Number(added.has(other.function)));
  for (const { run, subject } of open) {
    if (!active.has(run) && !halted.aborted) await takeOver(parts, run, subject, orphaned);
    progress();
  }
  return living;
}

/** Takes a run that a stopping worker has just released. All workers try, and the first one to write to the run's journal owns it. */
export async function takeReleased(parts: WorkerParts, { event }: StoredEvent): Promise<void> {
  const { halted, leased, orphans, runtime } = parts;
  if (!isEventOf(runReleased, event) || halted.aborted) return;
  const { run, function: id } = event.data as { run: string; function: string };
  try {
    await leased();
    await takeOver(parts, run, journalSubject(id, run), async () => false);
  } catch (error) {
    orphans.request();
    runtime.log.note("warn", `run ${run} was released but cannot be taken over yet: ${explain(error)}`, { run });
  }
}

/** Takes the run over if its journal says that it has no living owner. The index is not enough, because it may lag behind the journal. */
async function takeOver(
  { runtime, runs, active, signals, halted, isOwn }: WorkerParts,
  run: string,
  subject: string,
  orphaned: (owner: string) => Promise<boolean>,
): Promise<void> {
  const { store, specs } = runtime;
  const { entries, last } = await readJournal(store, subject);
  const started = entries[0];
  if (started?.is !== "started" || active.has(run)) return;
  // A delayed worker has added the run to the index again after the run ended.
  if (isFinished(entries) && (await runs.hasFinished({ key: started.key, run }))) return runs.drop(run);
  const spec = specs.find((item) => item.id === started.function);
  const victim = ownerOf(entries) ?? "";
  const isStranded = !spec || entries.some((entry) => entry.v > journalFormat);
  if (!(isReleased(entries) || (await orphaned(victim))) || halted.aborted) {
    // The worker that owns the run now may know its function.
    if (isStranded) await forgetStranded(runtime, run);
    return;
  }
  if (isStranded) {
    const why = spec ? "its journal has a newer format" : `function ${started.function} is not installed`;
    return handleStranded(runtime, runs, { run, subject, entries, last }, why, halted).catch((error) => {
      // Another worker took the run first.
      if (!(error instanceof RunLostError)) throw error;
    });
  }
  await active.take(spec, { run, subject, entries, last }, async (one) => {
    if (!isFinished(entries)) {
      const crashes = await crashesAtTakeover(one.context, isOwn(victim));
      await one.context.journal.append({ is: "fenced", victim, ...(crashes !== undefined && { crashes }) });
    }
    await signals.catchUp(one);
  });
  await forgetStranded(runtime, run);
}
