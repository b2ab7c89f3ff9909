import type { LedgerEntry } from "#events";
import type { Fleet } from "../fleet/fleet.ts";
import type { MoveAttempt } from "../records/moves.ts";
import type { Learned, PlannedWake, Sleep, SystemOn, Times } from "../records/scaling.ts";

export type Wake = { readonly machine: string; readonly causes: readonly string[]; readonly why: string };

export interface Planner {
  /**
   * The machines that an operator's request or retry would wake now, and why they would be too few. Throws the same refusals as `request`
   * and `retry`, and writes nothing.
   */
  preview(cause: string | undefined, request: Request | undefined): Promise<{ readonly wakes: readonly Wake[]; readonly lacks?: string }>;
  /** Records a request as the demand of its cause. Refuses one that no sleeping machine could ever meet. */
  request(cause: string, run: string, request: Request): Promise<void>;
  /** Lets a cause that was stopped wake machines again. */
  retry(cause: string): Promise<void>;
  /** Changes a workload's attempts to make room by compare-and-set. Does nothing if the workload no longer waits. */
  changeMoves(cause: string, change: (now: readonly MoveAttempt[]) => readonly MoveAttempt[]): Promise<void>;
  /**
   * Plans, and reserves the chosen machines for this run by compare-and-set. A run that has already reserved machines gets the same
   * machines again.
   *
   * @param only plans for this cause alone
   */
  reserve(run: string, only?: string): Promise<readonly Wake[]>;
  /** Whether a planned wake that has not powered on its machine yet is still needed. */
  isNeeded(machine: string, wake: PlannedWake): Promise<boolean>;
  /** The outcome of a request. `undefined` while machines are still waking for it. */
  outcomeOf(cause: string): Promise<Outcome | undefined>;
}

export type Outcome = { readonly isMet: boolean; readonly text: string };

/** With `times`, it is a timed wake. `cancel` removes the cause instead. */
export type Request = { readonly forMs: number; readonly times?: Times; readonly cancel?: true | undefined } & Partial<
  Record<"machine" | "pool", string | undefined> & Record<"add" | "to", number | undefined>
>;

/** What the store knows about sleeping machines, and about the causes that wake them. Every change may be repeated. */
export interface Capacity extends Planner {
  /** Whether a machine must pass a drill before it sleeps. */
  readonly needsDrills: boolean;
  /** The fleet as it was last seen. */
  fleet(): Promise<Fleet>;
  /** Reads one machine from the store. */
  of(machine: string): Promise<{ readonly entry: LedgerEntry; readonly learned: Learned; readonly planned: PlannedWake | undefined }>;
  /** Why the machine lacks the drill that it needs before it may sleep; `undefined` if it does not. Asks its BMC. */
  lacksDrill(machine: string): Promise<string | undefined>;
  /**
   * Saves the state that a wake needs, then sets the desired power state to *asleep*. Refuses if an operator has requested another state.
   */
  fallAsleep(machine: string, sleep: Omit<Sleep, "at">, about: { why: string; by: string; idleWatts: number | undefined }): Promise<void>;
  /** Notes that the machine is off now. */
  noteOff(machine: string, log: readonly string[] | null): Promise<void>;
  /** Notes that a sleeping machine is off again after a wake that did not finish. */
  noteOffAgain(machine: string): Promise<void>;
  /** Records that these disturbances, such as a loss of power, need no further approval before a wake. */
  excuse(machine: string, happened: readonly string[]): Promise<void>;
  /**
   * Reserves the next turn to be powered on, and returns how many milliseconds away it is. Requested wakes have their own queue, so that
   * they do not wait behind planned wakes.
   */
  takeTurn(queue: "planned" | "ordered"): Promise<number>;
  keepAwake(machine: string, forMs: number, why: string): Promise<void>;
  /** Ends the machine's sleep after a wake has verified that the machine works. */
  wakeUp(machine: string, about: { run: string; why: string; by: string; bootMs: number | undefined }): Promise<void>;
  /**
   * Ends the sleep of a machine that another run, such as a rebuild, has brought into the cluster. Restores the saved labels and taints of
   * its Node.
   */
  adopt(machine: string): Promise<void>;
  /** Notes that an upgrade has verified this Talos system, so that sleeping machines with the same hardware profile may wake with it. */
  noteProven(system: SystemOn): Promise<void>;
  isProven(system: SystemOn): Promise<boolean>;
}
