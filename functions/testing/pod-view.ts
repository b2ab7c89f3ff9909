import type { PlacedPod, PodView } from "#adapters/cluster/port.ts";
import type { FakePod } from "./faults.ts";

export const podView = (pod: FakePod): PodView => ({
  name: pod.name,
  namespace: pod.namespace ?? "default",
  ...(pod.owner === undefined ? {} : { owner: pod.owner }),
  daemonSet: pod.daemonSet ?? false,
  mirror: pod.mirror ?? false,
  phase: pod.terminating ? "Succeeded" : "Running",
  ...(pod.since !== undefined && { since: pod.since }),
  ...((pod.terminating || pod.evicted) && { deleting: true }),
  ...(pod.irreplaceable === undefined ? {} : { irreplaceable: pod.irreplaceable }),
  ...(pod.notSafeToEvict && { notSafeToEvict: true }),
  ...(pod.owner?.startsWith("Job/") && { mayFinish: true }),
  ...(pod.ofMachine && { ofMachine: true }),
  ...(pod.hasClaims && { hasClaims: true }),
  ...(pod.hostPath && { hostPath: true }),
  ...(pod.risk === undefined ? {} : { risk: pod.risk }),
  ...(pod.risk === "gpu" && pod.notReady && { gpuCrashed: true }),
  toleratesOutOfService: pod.toleratesOutOfService ?? false,
});

export const placedPod = (pod: FakePod): PlacedPod => ({
  ...podView(pod),
  isPinned: pod.ofMachine || pod.risk === "pinned" || pod.irreplaceable === "local-volume",
});
