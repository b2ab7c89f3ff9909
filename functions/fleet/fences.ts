import { createRecords, type EventStore, encodeToken } from "#events";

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

/** The key of a `FailedTaint` in the bucket `seen`. */
export const failedTaintKey = "fence.failed-taint";

/** `blockListCoolDownPeriod` of ceph-csi, which cannot be configured. */
export const cephBlocklistMs = 5 * 60_000;

const blocklistKey = (machine: string): string => `ceph-blocklist.${encodeToken(machine)}`;

export function createFences(store: EventStore, now: () => number): Fences {
  const blocklist = createRecords<{ readonly at: number }>(store.kv, "seen");
  const failures = createRecords<FailedTaint>(store.kv, "seen");
  return {
    async noteBlocklisted(machine) {
      await blocklist.change(blocklistKey(machine), () => ({ at: now() }));
    },
    async isBlocklisted(machine) {
      const noted = await blocklist.get(blocklistKey(machine));
      return noted !== undefined && Math.abs(now() - noted.value.at) < cephBlocklistMs;
    },
    async setFailedTaint(failed) {
      await failures.change(failedTaintKey, (known) => (failed ? { ...failed, at: now() } : known && null));
    },
  };
}
