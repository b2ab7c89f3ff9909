// The pods that a machine holds up while it is down. The dashboard and the requests for a manual fence name them.
import { hasEnded, type OwnedPod, podName } from "#adapters/cluster/port.ts";
import { isFreedByEviction, isFreedWithoutFence } from "./fates.ts";

export interface StuckPod {
  /** `namespace/name`. */
  readonly name: string;
  /** A fence would free the pod or its volumes, and Kubernetes may never do that by itself. */
  readonly needsFence: boolean;
}

const isStuck = (pod: OwnedPod): boolean =>
  !pod.daemonSet && !pod.mirror && !pod.ofMachine && !hasEnded(pod) && !(pod.deleting && isFreedByEviction(pod));

function needsFence(pod: OwnedPod): boolean {
  if (pod.toleratesOutOfService || isFreedWithoutFence(pod)) return false;
  // A pod without an owner is never replaced, but another pod may need its volume.
  return pod.owner !== undefined || (pod.hasStorage && !pod.holdsNoVolume);
}

/** The workload pods that have no replacement yet. Those with storage come first. */
export const findStuckPods = (pods: readonly OwnedPod[]): StuckPod[] =>
  pods
    .filter(isStuck)
    .sort((a, b) => Number(b.hasStorage) - Number(a.hasStorage) || podName(a).localeCompare(podName(b)))
    .map((pod) => ({ name: podName(pod), needsFence: needsFence(pod) }));
