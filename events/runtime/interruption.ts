import type { PastAct } from "../interruptions.ts";
import type { Entry } from "../journal.ts";
import type { RunSummary } from "../runs.ts";
import type { FunctionSpec, InterruptedRun, Observation, Sequel } from "./function.ts";

/** An interrupted run, with all ports of its worker. */
export interface Interrupted extends InterruptedRun {
  readonly spec: FunctionSpec;
  /** The runs that this run has started. */
  children(which: "open" | "all"): Promise<readonly RunSummary[]>;
}

/** What a worker needs to know of machines to make an interrupted run safe, whatever its function. */
export interface MakeSafe {
  /** Revokes the machine's permission to boot from the network, if one of these runs gave it. Idempotent. */
  disarm(machine: string, runs: readonly string[]): Promise<void>;
  /**
   * Checks whether an act has happened, by its verb alone.
   *
   * @param before the entries before its intent
   */
  observe(act: PastAct, before: readonly Entry[], signal: AbortSignal): Promise<Observation>;
  /** Brings the machine into a safe state, and says how the run goes on. Every intent has its outcome by then. */
  conclude(run: Interrupted): Promise<Sequel>;
  /**
   * Returns what contradicts a person's report that the work is complete.
   *
   * @param report counts the run's reports, so that each gets a new reading
   */
  whyIncomplete?(run: Interrupted, report: number): Promise<string | undefined>;
  /** Removes the marks of a run whose work a person has reported as complete. */
  tidy(run: Interrupted): Promise<void>;
}

/** For a worker that knows nothing of machines: it leaves every run that has acted to a person. */
export const leaveToPeople: MakeSafe = {
  disarm: async () => undefined,
  observe: async () => ({ is: "cannot-tell", seen: "this instance cannot check the machine" }),
  conclude: async ({ acts }) => ({ is: acts.length === 0 ? "anew" : "park" }),
  tidy: async () => undefined,
};
