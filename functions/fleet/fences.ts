import { type EventStore, isDistrusted, machineRecord, powerRecord, singleRecord } from "#events";

/** What outlasts the run that has fenced a machine. */
export interface Fences {
  /** Notes the boot that counts as ended, before the taint is set. */
  noteFenced(machine: string, fence: Fence): Promise<void>;
  /** Whether the machine's BMC has reported a false Off, so that its Off proves nothing now. */
  distrusts(machine: string, wasFoundOff: boolean): Promise<boolean>;
  /** Notes that Ceph may have blocklisted the machine just now. */
  noteBlocklisted(machine: string): Promise<void>;
  isBlocklisted(machine: string): Promise<boolean>;
  /** Records the site's latest failure to set the out-of-service taint. `undefined`: a taint has succeeded since. */
  setFailedTaint(failed: Omit<FailedTaint, "at"> | undefined): Promise<void>;
}

/** A fence, until its machine reports another boot id. */
export interface Fence {
  readonly run: string;
  readonly bootId: string;
  /** That boot has reported again, and the machine is not quarantined for it yet. */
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
    async setFailedTaint(failed) {
      await failedTaintRecord.change(store, (known) => (failed ? { ...failed, at: now() } : known && null));
    },
  };
}
