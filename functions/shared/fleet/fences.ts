import { type EventStore, isDistrusted, machineRecord, powerRecord, singleRecord } from "#events";
import { type LostReplicas, noteDisplaced } from "./displaced.ts";

/** The records that outlast the run that fenced a machine. */
export interface Fences {
  /** Records the boot that the fence assumes has ended. Called before the out-of-service taint is set. */
  noteFenced(machine: string, fence: Fence): Promise<void>;
  /** Whether the machine's BMC has reported a false Off, so that its Off proves nothing now. */
  distrusts(machine: string, wasFoundOff: boolean): Promise<boolean>;
  /** Notes that Ceph may have blocklisted the machine just now. */
  noteBlocklisted(machine: string): Promise<void>;
  isBlocklisted(machine: string): Promise<boolean>;
  /** Whether any fence of the machine has involved Ceph's blocklist. */
  wasBlocklisted(machine: string): Promise<boolean>;
  /** Starts following the workloads of a machine that was fenced just now. */
  noteDisplaced(lost: LostReplicas): Promise<void>;
  /** Records the site's latest failure to set the out-of-service taint. `undefined`: a taint has succeeded since. */
  setFailedTaint(failed: Omit<FailedTaint, "at"> | undefined): Promise<void>;
}

/** The record of a fence. It is kept until the machine reports another boot id. */
export interface Fence {
  readonly run: string;
  readonly bootId: string;
  /** The fenced boot has reported again, so it had not ended. The machine is not quarantined for that yet. */
  readonly isOutlived?: true;
}

export const fenceRecord = machineRecord<Fence>("seen", "fenced.");

/** A fence that could not free its machine's volumes. */
export interface FailedTaint {
  readonly machine: string;
  readonly run: string;
  readonly why: string;
  /** Wall clock milliseconds. */
  readonly at: number;
}

export const failedTaintRecord = singleRecord<FailedTaint>("seen", "fence.failed-taint");

/** `blockListCoolDownPeriod` of ceph-csi, which cannot be configured. */
export const cephBlocklistMs = 5 * 60_000;

const blocklistRecord = machineRecord<{ readonly at: number }>("seen", "ceph-blocklist.");

export function createFences(store: EventStore, now: () => number): Fences {
  return {
    async noteFenced(machine, fence) {
      await fenceRecord.change(store, machine, (known) => (known?.isOutlived ? undefined : fence));
    },
    distrusts: async (machine, wasFoundOff) => isDistrusted(await powerRecord.get(store, machine), wasFoundOff),
    async noteBlocklisted(machine) {
      await blocklistRecord.change(store, machine, () => ({ at: now() }));
    },
    async isBlocklisted(machine) {
      const noted = await blocklistRecord.get(store, machine);
      return noted !== undefined && Math.abs(now() - noted.at) < cephBlocklistMs;
    },
    wasBlocklisted: async (machine) => (await blocklistRecord.get(store, machine)) !== undefined,
    noteDisplaced: (lost) => noteDisplaced(store, { ...lost, isFenced: true }, now()),
    async setFailedTaint(failed) {
      await failedTaintRecord.change(store, (known) => (failed ? { ...failed, at: now() } : known && null));
    },
  };
}
