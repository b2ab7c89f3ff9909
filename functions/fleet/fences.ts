import { type EventStore, machineRecord, singleRecord } from "#events";

/** What outlasts the run that has fenced a machine. */
export interface Fences {
  /** Notes that Ceph may have blocklisted the machine just now. */
  noteBlocklisted(machine: string): Promise<void>;
  isBlocklisted(machine: string): Promise<boolean>;
  /** Records the site's latest failure to set the out-of-service taint. `undefined`: a taint has succeeded since. */
  setFailedTaint(failed: Omit<FailedTaint, "at"> | undefined): Promise<void>;
}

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
