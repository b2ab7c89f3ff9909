import { runFinished } from "../../catalogue/run.ts";
import { definitionOf } from "../../catalogue/shadowing.ts";
import { RunLostError, readJournal } from "../../runs/journal.ts";
import { openObligations, ownerOf } from "../../runs/journal-queries.ts";
import { outcomeOfEnd, outcomeText } from "../../runs/outcome.ts";
import { switchedIn } from "../../runs/power-latest.ts";
import { eventInSummary, type RunSummary, type Runs } from "../../runs/runs.ts";
import { hadNoEffect, stallOf } from "../../runs/stalls.ts";
import { titledReason } from "../../runs/step-titles.ts";
import { backoffMs } from "../../util/backoff.ts";
import { present } from "../../util/json.ts";
import { forEachConcurrently } from "../../util/loops.ts";
import type { RunContext, RunState, RuntimeContext } from "../context.ts";
import { overdueIn } from "../run/sleeps.ts";

/** Writes what one run is doing to the index. */
export interface IndexWriter {
  show(state: RunState): void;
  flushed(): Promise<void>;
  /** Resolves when the run is in the index; rejects if the run is given up before that. */
  readonly listed: Promise<void>;
}

/**
 * Writes what a run is doing to the index of runs: only the newest state, and without delaying the run.
 *
 * @param revision the revision of the run's index entry, if this worker wrote it. Until another worker changes the entry, it need not be
 * read again. 0: there is no entry yet
 */
export function createIndexWriter(runs: Runs, context: Omit<RunContext, "checkPlan" | "show">, revision: number | undefined): IndexWriter {
  const { runtime, name, journal, event, control } = context;
  let next: RunState | undefined;
  let writing: Promise<void> | undefined;
  /** Set while a write is delayed. Calling it cancels the delay. */
  let cancelDelay: (() => void) | undefined;
  let known = revision;
  const inIndex = Promise.withResolvers<void>();
  // Avoids an unhandled rejection, because usually nothing awaits this promise.
  inIndex.promise.catch(() => undefined);
  if (revision !== 0) inIndex.resolve();

  const switchedSoFar = () => {
    const switched = switchedIn(journal.entries);
    return switched && { switched };
  };
  const stepOf = ({ reason, step }: RunState): Partial<RunSummary> => {
    if (step === undefined) return {};
    const title = context.spec.titles?.(step, journal.entries)?.title;
    return title === undefined ? { step } : { step, title, reason: titledReason(reason, step, title) };
  };
  const obstacleOf = ({ status, step = "" }: RunState): Partial<RunSummary> => {
    if (status === "parked") return hadNoEffect(journal.entries, step) ? { hadNoEffect: true } : {};
    const stall = stallOf(journal.entries);
    return stall ? { stalled: stall.reason } : {};
  };
  const summaryOf = (state: RunState): RunSummary => ({
    run: name.run,
    function: name.function,
    key: name.key,
    subject: journal.subject,
    event: eventInSummary(event, context.spec.on),
    worker: runtime.worker(),
    status: state.status,
    reason: state.reason,
    ...(state.outcome && { outcome: state.outcome }),
    ...(state.guard === undefined ? {} : { guard: state.guard }),
    ...(state.behind === undefined ? {} : { behind: state.behind }),
    ...stepOf(state),
    ...obstacleOf(state),
    ...(state.status !== "finished" && !context.spec.countsSleeps && present({ overdue: overdueIn(journal.entries) })),
    ...(state.nextWake === undefined ? {} : { nextWake: new Date(state.nextWake).toISOString() }),
    startedAt: new Date(journal.entries[0]?.at ?? runtime.clock.now()).toISOString(),
    updatedAt: new Date(runtime.clock.now()).toISOString(),
    ...(state.status !== "finished" && switchedSoFar()),
    obligations: openObligations(journal.entries),
    entries: journal.entries.length,
  });
  const put = async (summary: RunSummary) => {
    if (summary.status === "finished") return runs.finish(summary);
    // If this throws, the same revision is tried again.
    if (known !== undefined) known = await runs.replace(summary, known);
    if (known === undefined) await runs.set(name.run, (now) => ((now.entries ?? 0) > (summary.entries ?? 0) ? undefined : summary));
  };
  /** Retries until the state is written, because nothing else would record how the run ended. */
  const write = async () => {
    for (let failed = 0; next && !cancelDelay; ) {
      const state = next;
      next = undefined;
      try {
        await put(summaryOf(state));
        inIndex.resolve();
        failed = 0;
      } catch (error) {
        next ??= state;
        if (control.signal.aborted || control.stopping) {
          inIndex.reject(error);
          break;
        }
        await runtime.clock.sleep(backoffMs(200, failed, 5000), control.signal).catch(() => undefined);
        failed += 1;
      }
    }
    writing = undefined;
  };
  const writeNow = () => {
    cancelDelay?.();
    cancelDelay = undefined;
    writing ??= write();
  };
  const writeSoon = () => {
    if (cancelDelay) return;
    let waited = false;
    cancelDelay = runtime.indexTimer.join(() => {
      if (waited) writeNow();
      waited = true;
    });
  };

  return {
    show(state) {
      next = state;
      if (state.status === "running") writeSoon();
      else writeNow();
    },
    async flushed() {
      if (next) writeNow();
      await writing;
      inIndex.reject(new RunLostError(name.run));
    },
    listed: inIndex.promise,
  };
}

/** How many journals are read at the same time. */
const atOnce = 32;

/**
 * If the index was lost, adds the runs that exist only in their journals. Skips the last entries of purged journals. A run that has ended
 * is listed as finished only if its `epilogue` was completed. Otherwise it is listed as queued, so that a worker completes the epilogue.
 */
export async function rebuildIndex(runtime: Pick<RuntimeContext, "bus" | "clock" | "store">, runs: Runs): Promise<void> {
  if (!(await runs.isIncomplete())) return;
  const { log } = runtime.store;
  const known = new Set<string>();
  for await (const summary of runs.newest()) {
    known.add(summary.subject);
    // Earlier versions kept finished runs among the others.
    if (summary.status === "finished") await runs.finish(summary);
  }
  const add = async (subject: string) => {
    const [first] = await log.read("journal", subject, { limit: 1 });
    if ((first?.data as { is?: string } | undefined)?.is !== "started") return;
    const summary = await summaryFromJournal(runtime, subject);
    if (summary) await (summary.status === "finished" ? runs.finish(summary) : runs.begin(summary));
  };
  const missing = (await log.subjects("journal", ">")).filter((subject) => !known.has(subject));
  await forEachConcurrently(missing, atOnce, add);
  await runs.complete();
}

/** Builds a run's summary from its journal alone. Returns `undefined` if the journal was purged. */
export async function summaryFromJournal(
  runtime: Pick<RuntimeContext, "bus" | "clock" | "store">,
  subject: string,
): Promise<RunSummary | undefined> {
  const { entries } = await readJournal(runtime.store, subject);
  const [started] = entries;
  const last = entries.at(-1);
  if (started?.is !== "started" || !last) return undefined;
  const run = subject.split(".")[1] ?? "";
  return {
    run,
    function: started.function,
    key: started.key,
    subject,
    event: eventInSummary(started.event, definitionOf(runtime.bus.known, started.event)),
    worker: ownerOf(entries) ?? "",
    ...(last.is === "finished" && (await isEpilogueDone(runtime, run, started))
      ? { status: "finished", reason: outcomeText(outcomeOfEnd(last)), outcome: outcomeOfEnd(last) }
      : { status: "queued", reason: "found in its journal", nextWake: new Date(runtime.clock.now()).toISOString() }),
    startedAt: new Date(started.at).toISOString(),
    updatedAt: new Date(last.at).toISOString(),
    obligations: openObligations(entries),
    entries: entries.length,
  };
}

/**
 * Whether everything that follows the end of a run was done. Its last part is to publish `run-finished`. If even the event that started the
 * run is no longer stored, the run ended long ago and counts as done.
 */
async function isEpilogueDone(
  { bus, store }: Pick<RuntimeContext, "bus" | "store">,
  run: string,
  { key, position }: { key: string; position: number },
): Promise<boolean> {
  // The key of `run-finished` is the run's machine, or the run's id if it acts on no machine.
  const ends = await Promise.all([key, run].map((about) => bus.since(runFinished, about, position)));
  if (ends.flat().some(({ event }) => event.data.run === run)) return true;
  const [oldest] = await store.log.read("events", ">", { after: position - 1, limit: 1 });
  return oldest?.seq !== position;
}
