import type { Counts } from "#adapters/operator/port.ts";
import type { FunctionSpec, RunStatus, RuntimeLog } from "#events";

/** Counts the runs and actions of one process. Only the owner of a run writes its journal, so the counts of all instances add up. */
export interface Tally {
  /** Wraps a log, so that the runs and actions that it records are counted. */
  over(log: RuntimeLog): RuntimeLog;
  /** Includes the zeros, because Prometheus does not see the first increase of a counter that begins at 1. */
  read(specs: readonly FunctionSpec[]): Counts;
}

const statuses: readonly RunStatus[] = ["ok", "failed", "refused", "observed", "denied", "cancelled", "superseded"];

export function createTally(): Tally {
  const counts = new Map<string, number>();
  const countOf = (key: string) => counts.get(key) ?? 0;
  const add = (key: string) => counts.set(key, countOf(key) + 1);
  return {
    over: (log) => ({
      note: (...noted) => log.note(...noted),
      fact(run, fact) {
        if (fact.is === "finished") add(`${run.function} ${fact.status}`);
        if (fact.is === "intent") add(fact.verb);
        log.fact(run, fact);
      },
    }),
    read: (specs) => ({
      runs: specs.flatMap(({ id }) => statuses.map((status) => ({ function: id, status, count: countOf(`${id} ${status}`) }))),
      acts: [...new Set(specs.flatMap(({ acts }) => acts ?? []))].map((verb) => ({ verb, count: countOf(verb) })),
    }),
  };
}
