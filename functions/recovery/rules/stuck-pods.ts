// The pods that a machine holds up while it is down. The dashboard and the requests for a manual fence name them.
import { hasEnded, type OwnedPod } from "#adapters/cluster/port.ts";
import { podName } from "./fates.ts";

export interface StuckPod {
  /** `namespace/name`. */
  readonly name: string;
  /** A fence would free the pod or its volumes, and Kubernetes may never do that by itself. */
  readonly needsFence: boolean;
}

/** An evicted pod stays Terminating until the fence, but a stateless replica is replaced at once. */
const isStateless = ({ controller, hasStorage }: OwnedPod): boolean => controller === "replicas" && !hasStorage;

const isStuck = (pod: OwnedPod): boolean =>
  !pod.daemonSet && !pod.mirror && !pod.ofMachine && !hasEnded(pod) && !(pod.deleting && isStateless(pod));

function needsFence(pod: OwnedPod): boolean {
  if (pod.toleratesOutOfService) return false;
  // Kubernetes evicts a pod when its toleration ends, and never replaces a pod without an owner.
  return isStateless(pod) ? pod.staysFor === "toleration" : pod.hasStorage || pod.owner !== undefined;
}

/** The workload pods that have no replacement yet. Those with storage come first. */
export const findStuckPods = (pods: readonly OwnedPod[]): StuckPod[] =>
  pods
    .filter(isStuck)
    .sort((a, b) => Number(b.hasStorage) - Number(a.hasStorage) || podName(a).localeCompare(podName(b)))
    .map((pod) => ({ name: podName(pod), needsFence: needsFence(pod) }));
