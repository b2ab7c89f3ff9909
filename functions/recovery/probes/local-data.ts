import { type Cluster, type OwnedPod, podName } from "#adapters/cluster/port.ts";
import { isWorkload } from "../rules/fates.ts";

/** Like `podsWithOwners`, but also marks the pods with local volumes. That lists all volumes, if a pod has a claim. */
export async function readPodsWithLocalData(
  machine: string,
  cluster: Pick<Cluster, "pods" | "podsWithOwners">,
  signal: AbortSignal,
): Promise<OwnedPod[]> {
  const pods = (await cluster.podsWithOwners(machine, signal)).filter(isWorkload);
  if (!pods.some(({ hasStorage }) => hasStorage)) return pods;
  const local = new Set((await cluster.pods(machine, signal)).filter(({ irreplaceable }) => irreplaceable === "local-volume").map(podName));
  return pods.map((pod) => (local.has(podName(pod)) ? { ...pod, irreplaceable: "local-volume" } : pod));
}
