import { type EventStore, machineRecord } from "#events";

/** Talos reverts a configuration on trial after this time. */
export const trialMinutes = 5;
/** The time that a machine gets to serve again after the revert. */
const graceMinutes = 2;

/** A configuration that was sent in mode `try`, and was neither stored nor seen reverted. Talos itself does not show an open trial. */
export interface Trial {
  /** The fingerprints of the configuration that Talos reverts to, and of the one on trial. */
  readonly from: string;
  readonly to: string;
  readonly bootId: string;
  /** Milliseconds since the epoch. */
  readonly startedAt: number;
  /** A drift check was requested after the trial ended. */
  readonly isCompared?: true;
}

export const trialRecord = machineRecord<Trial>("seen", "trial.");

/** Whether a trial may be the reason why its machine does not serve now. */
export const isOnTrial = (trial: Trial | undefined, now: number): boolean =>
  trial !== undefined && Math.abs(now - trial.startedAt) < (trialMinutes + graceMinutes) * 60_000;

/** The configuration changes that are not verified yet. A trial outlives a run that is cancelled. */
export interface Trials {
  of(machine: string): Promise<Trial | undefined>;
  /** `null` ends the trial. */
  set(machine: string, trial: Trial | null): Promise<void>;
  /**
   * The configuration that each machine ran before it rebooted into a new one. It contains secrets, so it is kept only in this process's
   * memory.
   */
  readonly previous: Map<string, string>;
}

export function createTrials(store: Pick<EventStore, "kv">): Trials {
  return {
    of: (machine) => trialRecord.get(store, machine),
    async set(machine, trial) {
      await trialRecord.change(store, machine, () => trial);
    },
    previous: new Map(),
  };
}
