import {
  type CloudEvent,
  createReservations,
  createSlot,
  type Entry,
  type EventDefinition,
  type EventStore,
  type FunctionSpec,
  isFinished,
  type Json,
  journalSubject,
  memoize,
  type OutcomeCode,
  outcomeOfEnd,
  planEvent,
  type RunStatus,
  type RunSummary,
  type Runs,
  type RuntimeContext,
  readJournal,
  runIdOf,
  runOfSource,
  sourceOfRun,
  stableId,
  withValidApprovals,
} from "#events";
import { traitsOf } from "../rules/traits.ts";

/**
 * Tracks child runs, for functions that work on many machines. Such a function claims no machine itself, and starts a child run for each.
 */
export interface ChildRuns {
  /** The id of the child run that the run `by` started in its step `emitted`. */
  idOf(by: string, emitted: string, event: EventDefinition): string;
  /**
   * The outcome of the child run that the run `by` started in its step `emitted`, or `undefined` while the child is still running. The
   * status `parked` means that the child is waiting for an operator.
   */
  ended(by: string, emitted: string, event: EventDefinition): Promise<Ended | undefined>;
  /**
   * The plan that a person approved in the run that emitted this event, while that run is still open. `undefined` if the event was not
   * emitted by the given step of such a run, whatever its source claims.
   */
  agreed(event: Pick<CloudEvent, "id" | "lsdoor" | "source">, given: ApprovedStep): Promise<Json | undefined>;
  /** The state of a run; `undefined` before it has started, and after it has ended. */
  openRun(run: string): Promise<RunSummary | undefined>;
  /** Like `openRun`, for the run that emitted this event. */
  openParent(event: { readonly source: string }): Promise<RunSummary | undefined>;
  /** The journal of a child run. */
  journalOf(run: string, event: EventDefinition): Promise<readonly Entry[]>;
  /** What would delay or stop a child run, according to its plan, if the run of the event `parent` started it now. */
  obstacle(parent: CloudEvent<unknown>, event: EventDefinition, data: object): Promise<string | undefined>;
  /** Whether a run for this event is cancelled when its parent stops waiting for it. */
  endsWithTimeout(event: EventDefinition): boolean;
  /** The guard that holds a run back now. */
  heldBy(run: string): Promise<string | undefined>;
  /** Whether it is this run's turn. A run keeps its turn until it has finished. */
  isTurnOf(run: string, queue: Queue): Promise<boolean>;
}

/** Functions of which only one run works at a time. The others wait for their turn. */
export type Queue = "rollout" | "kubernetes-upgrade" | "etcd-restore";

/** A step that starts child runs, and the question that a person must approve before it. */
export interface ApprovedStep {
  readonly function: string;
  readonly asked: string;
  readonly emitted: string;
}

export interface Ended {
  readonly run: string;
  readonly status: RunStatus | "parked";
  readonly code?: OutcomeCode;
  readonly reason: string;
}

const aboutApprovals: readonly Entry["is"][] = ["asked", "decided", "interrupted", "restarted", "finished"];
const maxRememberedParents = 16;

/**
 * Reads the entries of a journal that decide which approvals are valid. A parent's journal grows with each child, and each child asks, so
 * only the new entries are fetched.
 */
function createApprovalReader({ log }: EventStore): (subject: string) => Promise<readonly Entry[]> {
  const memoryOf = memoize((): { after: number; entries: readonly Entry[] } => ({ after: 0, entries: [] }), maxRememberedParents);
  return async (subject) => {
    const memory = memoryOf(subject);
    const { after, entries: known } = memory;
    const records = await log.read("journal", subject, { after });
    const added = records.map(({ data }) => data as unknown as Entry).filter(({ is }) => aboutApprovals.includes(is));
    return Object.assign(memory, { after: records.at(-1)?.seq ?? after, entries: [...known, ...added] }).entries;
  };
}

/** The name of the step that starts a child run again. An approval of the first attempt covers the second. */
export const secondAttempt = (emitted: string): string => `${emitted} (2)`;

/** @param functionOf the function that works on events of this type */
export function createChildRuns(options: {
  site: string;
  runs: Runs;
  store: EventStore;
  functionOf: (event: EventDefinition) => Pick<FunctionSpec, "id">;
  now: () => number;
  /** Plans child runs. It is a function, because the worker is created after its ports. */
  runtime?: () => RuntimeContext;
}): ChildRuns {
  const { now, site, runs, store } = options;
  // A turn ends only with its run: quiet hours can stretch a rollout over months.
  const reservations = createReservations(store, Number.POSITIVE_INFINITY);
  const readApprovals = createApprovalReader(store);
  const idOf: ChildRuns["idOf"] = (by, emitted, event) =>
    runIdOf(site, options.functionOf(event).id, sourceOfRun(site, by), stableId(by, emitted));
  const openRun: ChildRuns["openRun"] = async (run) => {
    const summary = await runs.unfinished(run);
    return summary?.status === "finished" ? undefined : summary;
  };
  return {
    idOf,
    openRun,
    async openParent({ source }) {
      const parent = runOfSource(site, source);
      return parent === undefined ? undefined : await openRun(parent);
    },
    journalOf: async (run, event) => (await readJournal(store, journalSubject(options.functionOf(event).id, run))).entries,
    async obstacle({ lsactor, source }, event, data) {
      const request = {
        type: event.type,
        data,
        source,
        origin: "operator",
        lsowner: "lightsout",
        ...(lsactor && { actor: lsactor }),
      } as const;
      const runtime = options.runtime?.();
      if (!runtime) return undefined;
      // A site's hooks on the same event cannot stop the child run, so they are not planned.
      const [plan] = await planEvent({ ...runtime, specs: runtime.specs.filter(({ own }) => own !== "added") }, request);
      const verdicts = plan?.steps.flatMap((step) => step.verdicts ?? []) ?? [];
      // After its first action, a plan works with assumed results, so an error there proves nothing.
      return verdicts.length === 0 ? plan?.fails : verdicts.find(({ says }) => says !== "allow" && says !== "ask")?.reason;
    },
    async ended(by, emitted, event) {
      const run = idOf(by, emitted, event);
      const open = await runs.unfinished(run);
      if (open?.status === "parked") return { run, status: "parked", reason: open.reason };
      if (open && open.status !== "finished") return undefined;
      // Read the journal directly. The run index would search the runs of 90 days, and a parent polls all its children repeatedly.
      const last = (await store.log.last("journal", journalSubject(options.functionOf(event).id, run)))?.data as Entry | undefined;
      if (last?.is !== "finished") return undefined;
      const { code } = outcomeOfEnd(last);
      return { run, status: last.status, ...(code && { code }), reason: last.reason ?? last.status };
    },
    endsWithTimeout: (event) => traitsOf(options.functionOf(event)).ifParentTimesOut === "cancel",
    heldBy: async (run) => (await runs.unfinished(run))?.guard,
    isTurnOf: async (run, queue) => (await createSlot(queue, { reservations, runs, now }).take(run)) === undefined,
    async agreed({ id, lsdoor, source }, given) {
      // A sender can copy the source and id of a parent's event, but Lightsout then records the ingress through which it came.
      if (lsdoor !== undefined) return undefined;
      const by = runOfSource(site, source);
      if (by === undefined || ![given.emitted, secondAttempt(given.emitted)].some((name) => id === stableId(by, name))) return undefined;
      const summary = await runs.unfinished(by);
      if (summary?.function !== given.function) return undefined;
      const journal = await readApprovals(summary.subject);
      if (isFinished(journal)) return undefined;
      const entries = withValidApprovals(journal);
      const decided = entries.find((entry) => entry.is === "decided" && entry.step === given.asked && entry.approved);
      if (decided?.is !== "decided") return undefined;
      const asked = entries.find((entry) => entry.is === "asked" && entry.step === given.asked && entry.digest === decided.digest);
      return asked?.is === "asked" ? asked.plan : undefined;
    },
  };
}
