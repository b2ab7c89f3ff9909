import { type Cluster, type NodeView, type PodsAndReplicas, type Replica, stableWorkload } from "#adapters/cluster/port.ts";
import { type DisplacedWorkload, displacedRecord, type EventStore, ignoreDeviceFailure, isSameJson } from "#events";

/** The timeout for `readLostPods` before an eviction or a fence, which it must not hold up. */
export const lostPodsMs = 3000;

/** The pods of a lost machine, and the replicas that were Ready. An application that was broken before is not the recovery's concern. */
export async function readLostPods(
  machine: string,
  cluster: Partial<Pick<Cluster, "podsAndReplicas">>,
  signal?: AbortSignal,
): Promise<PodsAndReplicas> {
  const { pods = [], replicas = [] } = (await cluster.podsAndReplicas?.(machine, signal).catch(ignoreDeviceFailure)) ?? {};
  return { pods, replicas: replicas.filter(({ wasReady }) => wasReady) };
}

export interface LostReplicas {
  readonly machine: string;
  readonly node: Pick<NodeView, "name" | "leaseRenewed">;
  readonly replicas: readonly Replica[];
  /** The machine's last sign of life. Default: now. */
  readonly since?: number;
  readonly isFenced?: boolean;
}

/** Starts following the workloads of a lost machine. Its early eviction, its incident and its fence all add to the same record. */
export async function noteDisplaced(store: EventStore, lost: LostReplicas, now: number): Promise<void> {
  const { isFenced = false, machine, node, replicas, since = now } = lost;
  await displacedRecord.change(store, machine, (known) => {
    const lease = node.leaseRenewed;
    const isSameLoss = lease !== undefined && known?.lease === lease;
    const kept = known?.workloads.filter(({ endedAt }) => isSameLoss || endedAt === undefined) ?? [];
    const earlier = !isSameLoss && known?.isSafe && { hasLeftSafely: true as const };
    const workloads = new Map<string, DisplacedWorkload>(kept.map((one) => [one.workload, { ...one, ...earlier }]));
    for (const [workload, own] of Map.groupBy(replicas, (one) => stableWorkload(one.workload))) {
      const noted = workloads.get(workload);
      if (isSameLoss && noted && !noted.hasLeftSafely) continue;
      const pods = own.map(({ name, uid }) => ({ name, uid }));
      const owner = own.find((one) => one.workload !== workload)?.workload;
      const mayFinish = own.every((one) => one.mayFinish);
      const claims = own.flatMap((one) => one.claims);
      workloads.set(workload, { workload, since, pods, claims, ...(owner && { owner }), ...(mayFinish && { mayHaveNoPod: true }) });
    }
    if (workloads.size === 0) return known && null;
    const loss = isSameLoss ? known : { machine, node: node.name, lease, notedAt: now, isSafe: false };
    const next = { ...loss, ...(isFenced && { isSafe: true, notedAt: now }), workloads: [...workloads.values()] };
    return isSameJson(next, known) ? undefined : next;
  });
}
