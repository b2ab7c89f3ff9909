import { type StoredEvent, upcast } from "../../bus/bus.ts";
import { type StoredCloudEvent, senderOf } from "../../catalogue/define-event.ts";
import type { FunctionSpec } from "../../runs/function.ts";
import { createJournal, type Entry, type Journal, type ResumeDecision, RunLostError } from "../../runs/journal.ts";
import type { Runs } from "../../runs/runs.ts";
import { withTitle } from "../../runs/step-titles.ts";
import { explain } from "../../util/errors.ts";
import type { RunContext, RuntimeContext } from "../context.ts";
import { createControl } from "../control.ts";
import { checkPlan } from "../run/check-plan.ts";
import { forgetExecuting } from "../run/crashes.ts";
import { executeRun, isParked, type RunLeft } from "../run/execute.ts";
import { maskFact } from "../run/masking.ts";
import type { OrphanScan } from "./orphan-scan.ts";
import { createIndexWriter, type IndexWriter } from "./run-index.ts";

/** A run that this worker owns. It is being executed, or it is parked until a person decides. */
export interface ActiveRun {
  readonly context: RunContext;
  /** People's decisions about the run's parked acts. */
  readonly decisions: StoredEvent<{ readonly step: string; readonly word: ResumeDecision }>[];
  executing: Promise<RunLeft> | undefined;
  readonly flushed: IndexWriter["flushed"];
  readonly listed: IndexWriter["listed"];
}

/** A run's journal: its subject and its entries. */
export interface StoredRun {
  readonly run: string;
  readonly subject: string;
  readonly entries: Entry[];
  readonly last: number;
  /** The revision of the run's index entry, if this worker wrote it; 0 if there is no entry yet. */
  readonly revision?: number | undefined;
}

/** The runs that one worker owns. */
export interface ActiveRuns {
  has(run: string): boolean;
  /** The runs that an event with this subject concerns: those with that key, or the run with that id. */
  about(subject: string): readonly ActiveRun[];
  /**
   * Takes a run and executes it, after `prepare`. Does nothing if this worker already has the run. Resolves when the run is in the index;
   * rejects if the run is given up before that.
   */
  take(spec: FunctionSpec, found: StoredRun, prepare: (activeRun: ActiveRun) => Promise<void>): Promise<void>;
  /** Continues a parked run if it was ended, or if a person has decided about its act. */
  applyDecision(activeRun: ActiveRun): void;
  /** Wakes the runs of one key. */
  wake(key: string): void;
  /** Wakes all runs. Several calls in quick succession wake them only once. */
  wakeAll(): void;
  /** Waits until acts in progress have ended, and releases all runs for other workers. */
  release(): Promise<void>;
  /** Stops all runs immediately, because they belong to other workers now. */
  drop(): void;
  /** Resolves when no run is being executed. */
  idle(): Promise<void>;
}

export function createActiveRuns(runtime: RuntimeContext, runs: Runs, orphans: OrphanScan): ActiveRuns {
  const byRun = new Map<string, ActiveRun>();
  const byKey = new Map<string, Set<ActiveRun>>();
  let waking = false;

  const keep = (activeRun: ActiveRun): void => {
    const { key, run } = activeRun.context.name;
    byRun.set(run, activeRun);
    const same = byKey.get(key) ?? new Set();
    byKey.set(key, same.add(activeRun));
  };
  const letGo = (activeRun: ActiveRun): void => {
    const { key, run } = activeRun.context.name;
    if (byRun.get(run) === activeRun) byRun.delete(run);
    const same = byKey.get(key);
    same?.delete(activeRun);
    if (same?.size === 0) byKey.delete(key);
  };

  /** Executes a run, after `prepare`. Only one execution appends to its journal at a time. */
  const execute = (activeRun: ActiveRun, prepare: () => Promise<unknown>): void => {
    activeRun.executing ??= (async () => {
      const left = await prepare().then(
        () => executeRun(activeRun.context),
        (error): RunLeft => {
          if (error instanceof RunLostError && !activeRun.context.control.signal.aborted) return "taken";
          if (!(error instanceof RunLostError))
            runtime.log.note("error", `this instance stopped working on run ${activeRun.context.name.run}: ${explain(error)}`);
          return "let-go";
        },
      );
      await forgetExecuting(activeRun.context);
      await activeRun.flushed();
      activeRun.executing = undefined;
      if (left === "let-go") orphans.request();
      if (left !== "parked") letGo(activeRun);
      else if (isParked(activeRun.context.journal.entries)) applyDecision(activeRun);
      else execute(activeRun, async () => undefined);
      return left;
    })();
  };

  const applyDecision = (activeRun: ActiveRun): void => {
    const { journal, control } = activeRun.context;
    const parked = journal.entries.findLast((entry) => entry.is === "parked");
    if (parked?.is !== "parked" || !isParked(journal.entries)) return;
    const word = activeRun.decisions.find(
      (item, index) =>
        item.position > parked.position &&
        item.event.data.step === parked.step &&
        // The same event, sent again, does not count for a later act.
        !activeRun.decisions.slice(0, index).some(({ event: { id, source } }) => id === item.event.id && source === item.event.source),
    );
    if (control.ended) execute(activeRun, async () => undefined);
    else if (word) {
      execute(activeRun, () => journal.append({ is: "word", step: parked.step, word: word.event.data.word, ...senderOf(word.event) }));
    }
  };

  const all = () => [...byRun.values()];
  const drop = () => {
    for (const activeRun of all()) {
      activeRun.context.control.abort.abort();
      // A run that waits for its machine does not notice that it has lost its journal. Without this end it could claim the machine although
      // the run has already ended on another worker.
      activeRun.context.control.end({ kind: "stopped" });
      letGo(activeRun);
    }
  };
  return {
    has: (run) => byRun.has(run),
    about(subject) {
      const named = byRun.get(subject);
      return [...(byKey.get(subject) ?? []), ...(named ? [named] : [])];
    },
    applyDecision,
    drop,
    async take(spec, found, prepare) {
      const activeRun = byRun.has(found.run) ? undefined : activeRunOf(runtime, runs, spec, found);
      if (!activeRun) return;
      keep(activeRun);
      execute(activeRun, () => prepare(activeRun));
      await activeRun.listed;
    },
    wake(key) {
      for (const activeRun of byKey.get(key) ?? []) activeRun.context.control.wake();
    },
    wakeAll() {
      if (waking) return;
      waking = true;
      queueMicrotask(() => {
        waking = false;
        for (const activeRun of all()) activeRun.context.control.wake();
      });
    },
    async release() {
      for (const activeRun of all()) {
        activeRun.context.control.end({ kind: "stopped" });
        // A parked run is not being executed, so it must be ended here.
        applyDecision(activeRun);
      }
      await Promise.all(all().map((activeRun) => activeRun.executing));
      drop();
    },
    async idle() {
      for (;;) {
        const executing = all().flatMap((activeRun) => activeRun.executing ?? []);
        if (executing.length === 0) return;
        await Promise.all(executing);
      }
    },
  };
}

function activeRunOf(
  runtime: RuntimeContext,
  runs: Runs,
  spec: FunctionSpec,
  { run, subject, entries, last, revision }: StoredRun,
): ActiveRun | undefined {
  const started = entries[0];
  if (started?.is !== "started") return undefined;
  const { store, clock } = runtime;
  const control = createControl(clock);
  const name = { run, function: spec.id, key: started.key };
  const writer = { store, clock, worker: runtime.worker(), signal: control.signal, givesUp: () => control.stopping };
  const journal = createJournal({ ...writer, run, subject, entries, last });
  const watched: Journal = {
    ...journal,
    async append(given) {
      const fact = maskFact(runtime, spec, given);
      const stored = await journal.append(fact);
      // The log has no journal, but must tell an orderly handover from a takeover after a crash.
      const handover = fact.is === "fenced" && { wasReleased: entries.at(-2)?.is === "released" };
      runtime.log.fact(name, { ...withTitle(spec, fact, entries), ...handover });
      return stored;
    },
  };
  // Another revision may have recorded the event in an older form.
  const isOlder = (started.revision ?? 0) !== (spec.revision ?? 0) && !spec.on.remote;
  const present = isOlder ? upcast(spec.on, started.event) : undefined;
  const event = { ...started.event, ...(present && "data" in present && present) } as StoredCloudEvent;
  const base = { runtime, spec, name, event, position: started.position, journal: watched, control };
  const { show, flushed, listed } = createIndexWriter(runs, base, revision);
  if (revision === 0) show({ status: "running", reason: "accepted", nextWake: clock.now() });
  const showMasked: typeof show = (state) => show({ ...state, reason: runtime.secrets.mask(state.reason) });
  const context: RunContext = { ...base, show: showMasked, checkPlan: () => checkPlan(context) };
  return { context, decisions: [], executing: undefined, flushed, listed };
}
