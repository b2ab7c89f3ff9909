import { type Replica, stableWorkload } from "#adapters/cluster/port.ts";
import { type AttentionEntry, ignoreDeviceFailure, minuteMs } from "#events";
import { isDetaching } from "#functions/testing/machine.ts";
import { clockErrorMs } from "./attention.ts";
import type { Site } from "./invariants.ts";

export const stuckWorkloadsAreListed =
  "a workload that a fence leaves without a running pod is listed as stuck, and no healthy workload is";

/** A workload counts as stuck after ten minutes, on the clock of any instance. */
const unlistedMs = 15 * minuteMs + clockErrorMs;
const outdatedMs = 15 * minuteMs;

const runs = ({ isDeleting, isReady }: Replica): boolean => isReady && !isDeleting;

/** Compares the entries of the kind `workload-stuck` with the pods of the simulated cluster. */
export function createWorkloadJudge({ observed, world }: Site) {
  let podsOf = new Map<string, Replica[]>();
  /** For each workload without a running pod, the machine that failed under it. */
  const lostWith = new Map<string, string>();
  let wrongSince = new Map<string, number>();
  let isWatching = false;

  const noteLosses = (before: ReadonlyMap<string, readonly Replica[]>): void => {
    const recent = new Set(observed.failures.filter(({ at }) => observed.now() - at <= minuteMs).map(({ machine }) => machine));
    // The failures include those of Proxmox hosts, which the world may not know.
    const failed = world.machines().filter(({ name }) => recent.has(name));
    // A drain may have evicted the pod just before the failure.
    for (const { facts, name } of failed.filter((box) => !box.node.unschedulable || box.did.drain === 0))
      for (const [workload, pods] of before) if (pods.some((pod) => runs(pod) && pod.node === facts.node)) lostWith.set(workload, name);
    const hasOtherSize = (workload: string): boolean => podsOf.get(workload)?.length !== before.get(workload)?.length;
    for (const [workload, machine] of lostWith)
      if (hasOtherSize(workload) || podsOf.get(workload).some(runs) || world.machine(machine).up()) lostWith.delete(workload);
  };

  const findUnlisted = (entries: readonly AttentionEntry[]): string[] =>
    [...lostWith].flatMap(([workload, machine]) => {
      const isStuck = world.machine(machine).node.taintedAt !== undefined && podsOf.get(workload).every(({ node }) => node === undefined);
      const isListed = entries.some(({ machines }) => machines.includes(machine));
      return isStuck && !isListed ? `${workload} has been pending since the fence of ${machine}, and the list does not say so` : [];
    });

  const isOutdated = ({ machines, what }: AttentionEntry): boolean => {
    const holdsVolume = machines.map((name) => world.machine(name)).some((box) => box.volumes.some((name) => isDetaching(box, name)));
    return !holdsVolume && !podsOf.entries().some(([workload, pods]) => what.includes(workload) && !pods.every(runs));
  };

  return {
    /** Called each minute. */
    async look(canSee: boolean): Promise<void> {
      const replicas = canSee ? await world.ports.cluster.replicaStates("default").catch(ignoreDeviceFailure) : undefined;
      const before = podsOf;
      podsOf = Map.groupBy(replicas ?? [], ({ workload }) => stableWorkload(workload));
      noteLosses(before);
      isWatching = replicas !== undefined;
      if (!isWatching) wrongSince.clear();
    },
    read(entries: readonly AttentionEntry[]): string | undefined {
      if (!isWatching) return undefined;
      const now = observed.now();
      const unlisted = findUnlisted(entries);
      const outdated = entries.filter(isOutdated).map(({ what }) => `all its pods run, but the list says: ${what}`);
      wrongSince = new Map([...unlisted, ...outdated].map((what) => [what, wrongSince.get(what) ?? now]));
      const hasLasted = (ms: number) => (what: string) => now - wrongSince.get(what) > ms;
      return unlisted.find(hasLasted(unlistedMs)) ?? outdated.find(hasLasted(outdatedMs));
    },
  };
}
