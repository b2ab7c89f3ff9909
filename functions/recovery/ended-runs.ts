// What the journal of an ended run says about the marks that it has left on its machine.
import {
  builtinTypeOf,
  type Entry,
  type EventStore,
  isRecovery,
  type LedgerEntry,
  lastAct,
  type Obligation,
  type Runs,
  readJournal,
} from "#events";
import type { NotedBefore } from "../probes/late-return.ts";
import { agentsIn, bootIdIn, readySteps, systemIn } from "../rules/journals.ts";

/** A run that has left a mark or a quarantine. */
export interface EndedRun {
  readonly run: string;
  readonly function: string;
  readonly noted: NotedBefore & { readonly daemonSets: string[] };
  readonly isRecovery: boolean;
  /** It did more than cordon the machine. */
  readonly hasSwitched: boolean;
  /** It gave up waiting for the machine. */
  readonly isTimedOut: boolean;
  readonly hasFailedCheck: boolean;
  /** The reason of its quarantine. */
  readonly reason: string;
  readonly endedAt: number;
}

/** The run that has set a mark which is still on the machine. */
export function setBy({ left }: LedgerEntry, kind: Obligation["kind"]): string | undefined {
  const mark = left?.obligations.find((one) => one.kind === kind);
  return mark && (mark.run ?? left?.run);
}

const isReadyTimeout = (entry: Entry): boolean =>
  entry.is === "done" && entry.timedOut === true && entry.step.endsWith(readySteps.returned);

/** `undefined` if the run is no longer stored. */
export async function readEndedRun(machine: string, id: string, runs: Runs, store: EventStore): Promise<EndedRun | "open" | undefined> {
  const run = await runs.get(id, machine);
  if (!run) return undefined;
  const { entries } = await readJournal(store, run.subject);
  const end = entries.at(-1);
  if (end?.is !== "finished") return "open";
  return {
    run: run.run,
    function: run.function,
    noted: { machine, bootBefore: bootIdIn(entries), systemBefore: systemIn(entries), daemonSets: Object.keys(agentsIn(entries)) },
    isRecovery: isRecovery(builtinTypeOf(run.event)),
    hasSwitched: lastAct(entries, (verb) => verb !== "cordon") !== undefined,
    isTimedOut: end.code === "not-booted" || entries.some(isReadyTimeout),
    hasFailedCheck: end.code === "check-failed",
    reason: `${run.function} ended with status ${end.status}: ${end.reason}`,
    endedAt: end.at,
  };
}
