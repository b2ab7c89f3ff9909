import { type PodIdentity, podName, whyKept, workloadOf } from "#adapters/cluster/port.ts";
import type { Ports } from "../../shared/define/define.ts";
import { acceptsGpuPods, hasBrokenGpu, isCrashedInPlace } from "../rules/crashed-pods.ts";

/** A GPU pod that has crashed on a machine with a broken GPU. */
export interface CrashedPod extends PodIdentity {
  readonly workload: string;
  readonly isTerminating: boolean;
  /** Why the pod may not be evicted now. */
  readonly whyStays: string | undefined;
  /** An operator's setting, such as a hold or the trust level, forbids evictions from the machine. */
  readonly isRestricted: boolean;
}

interface CrashedPods {
  readonly crashed: readonly CrashedPod[];
  /** The uids of all pods on the machine, if any has crashed. */
  readonly uids: readonly string[];
}

const refusals = {
  evictable: undefined,
  protected: "a PodDisruptionBudget blocks its eviction",
  stays: "the Kubernetes API refuses its eviction",
} as const;

/** Reads the crashed pods of a machine with a broken GPU, and checks for each whether a drain would evict it without asking. */
export async function readCrashedPods(
  machine: string,
  { cluster, evictions, gpus, inventory }: Ports,
  signal: AbortSignal,
): Promise<CrashedPods> {
  const none = { crashed: [], uids: [] };
  // Only `pods` knows which volumes are local, and only `podsWithOwners` has the uids.
  const views = new Map((await cluster.pods(machine, signal)).filter(isCrashedInPlace).map((pod) => [podName(pod), pod]));
  if (views.size === 0) return none;
  const [node, record, pods] = await Promise.all([
    cluster.node(machine, signal),
    gpus.of(machine),
    cluster.podsWithOwners(machine, signal),
  ]);
  if (!node || !hasBrokenGpu(inventory.machine(machine), node, record, inventory.site)) return none;

  const restriction = await evictions.obstacleForCrashed(machine, node);
  const obstacle = restriction ?? (acceptsGpuPods(node) ? "the repair has not started" : undefined);
  const mayEvictAny = obstacle === undefined && views.values().some((pod) => !pod.deleting && whyKept(pod) === undefined);
  const previews = new Map((mayEvictAny ? await cluster.previewDrain(machine, signal) : []).map(({ is, pod }) => [pod, is]));
  const crashed = pods.filter(isCrashedInPlace).flatMap(({ deleting = false, name, namespace, uid }): CrashedPod[] => {
    const pod = views.get(podName({ name, namespace }));
    if (!pod) return [];
    const refusal = refusals[previews.get(podName(pod)) ?? "evictable"];
    const whyStays = deleting ? undefined : (whyKept(pod) ?? (obstacle && `${machine}: ${obstacle}`) ?? refusal);
    return [
      { name, namespace, uid, workload: workloadOf(pod), isTerminating: deleting, whyStays, isRestricted: restriction !== undefined },
    ];
  });
  return { crashed, uids: pods.map(({ uid }) => uid) };
}
