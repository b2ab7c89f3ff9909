import { hasEnded, type OwnedPod } from "#adapters/cluster/port.ts";

/** Whether the pod is a workload that runs or starts. Kubernetes is already replacing a pod that is marked for deletion. */
export const isWorkload = (pod: OwnedPod): boolean => !pod.daemonSet && !pod.mirror && !pod.ofMachine && !pod.deleting && !hasEnded(pod);

const byController: Readonly<Record<OwnedPod["controller"], string | undefined>> = {
  replicas: undefined,
  recreate: "its Deployment uses Recreate",
  unreadable: "its owner cannot be read",
  other: "it belongs to no Deployment or plain ReplicaSet",
};

/** Why a pod must stay until its machine is fenced; `undefined` if a replacement may start while the pod is possibly still running. */
export function whyPodStays({ controller, hasStorage, irreplaceable, notSafeToEvict }: OwnedPod): string | undefined {
  if (irreplaceable === "pet") return "it is a pet";
  if (hasStorage) return "it has a volume claim, a host path or other storage";
  if (irreplaceable || notSafeToEvict) return "a drain would not evict it";
  return byController[controller];
}
