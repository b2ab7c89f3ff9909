import { cordonedByUs, hasEnded, keepsGpuPodsOff, type NodeView, type PodView } from "#adapters/cluster/port.ts";
import type { Machine } from "#adapters/inventory/port.ts";
import type { MachineGpus } from "#events";
import { setAside } from "../../shared/rules/gpus/gpu-repair.ts";
import { seriousFaults } from "../../shared/rules/gpus/gpu-storms.ts";

/** Whether the pod has crashed and keeps its GPUs, so that its kubelet restarts it on the same cards. */
export const isCrashedInPlace = (pod: PodView): boolean => pod.gpuCrashed === true && !pod.daemonSet && !pod.mirror && !hasEnded(pod);

/** Whether the replacement of an evicted GPU pod could be scheduled on the same Node. */
export const acceptsGpuPods = (node: NodeView): boolean => !keepsGpuPodsOff(node) && !node.unschedulable;

/**
 * Whether Lightsout looks after a machine's crashed pods: a GPU is faulty or out of service, or is missing while Lightsout has cordoned
 * the Node. The pods of a Node that is not Ready are left to its recovery.
 */
export function hasBrokenGpu(machine: Machine, node: NodeView, record: MachineGpus | undefined, site: string): boolean {
  if (!machine.gpuFaults || node.ready !== "true") return false;
  if (seriousFaults(record).length > 0 || setAside(record).length > 0) return true;
  const { allocatable, capacity } = node.gpus;
  return cordonedByUs(node, site) !== undefined && !record?.byDra && allocatable < Math.max(capacity, machine.gpus);
}
