import type { FunctionSpec, InterruptedRun, Observation, Sequel } from "../runs/function.ts";
import type { PastAct } from "../runs/interruptions.ts";
import type { Entry } from "../runs/journal.ts";
import type { RunSummary } from "../runs/runs.ts";

/** An interrupted run, with all ports of its worker. */
export interface Interrupted extends InterruptedRun {
  readonly spec: FunctionSpec;
  /** The runs that this run has started. */
  children(which: "open" | "all"): Promise<readonly RunSummary[]>;
}

/** The operations on machines that a worker needs to make an interrupted run safe, whichever function the run belongs to. */
export interface MakeSafe {
  /** Revokes the machine's permission to boot from the network, if one of these runs gave it. Idempotent. */
  disarm(machine: string, runs: readonly string[]): Promise<void>;
  /**
   * Checks whether an act has happened, by its verb alone.
   *
   * @param before the journal entries before the action's intent
   */
  observe(act: PastAct, before: readonly Entry[], signal: AbortSignal): Promise<Observation>;
  /** Brings the machine into a safe state, and returns how the run continues. Every intent has an outcome before this is called. */
  conclude(run: Interrupted): Promise<Sequel>;
  /**
   * Returns the evidence against an operator's report that the work is complete, if there is any.
   *
   * @param report the number of the report within the run, so that the machine is read again for each report
   */
  whyIncomplete?(run: Interrupted, report: number): Promise<string | undefined>;
  /** Removes the marks of a run whose work a person has reported as complete. */
  tidy(run: Interrupted): Promise<void>;
}

/** The default for a worker that cannot check machines. It leaves every interrupted run that has acted to an operator. */
export const leaveToPeople: MakeSafe = {
  disarm: async () => undefined,
  observe: async () => ({ is: "cannot-tell", seen: "this instance cannot check the machine" }),
  conclude: async ({ acts }) => ({ is: acts.length === 0 ? "anew" : "park" }),
  tidy: async () => undefined,
};
