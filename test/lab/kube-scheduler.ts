import { amounts, requestsOf } from "#adapters/cluster/kubernetes/requests.ts";
import { nodeFacts, taintsOf } from "#adapters/cluster/kubernetes/scheduling/node.ts";
import { shapeOf } from "#adapters/cluster/kubernetes/scheduling/shape.ts";
import type { Clock } from "#events";
import { whyNot } from "#functions/scaling/rules/fit.ts";
import { kubeTime, readyOf } from "./kube-node.ts";
import { type SimNode, type SimPod, tolerates } from "./kube-objects.ts";
import type { KubeStore } from "./kube-store.ts";

/** Binds each waiting pod to the first Node that admits it and has room, or marks it as unschedulable. Ignores volumes and ResourceClaims. */
export function schedulePods(store: KubeStore, clock: Clock): void {
  const pods = (store.list("pods") as SimPod[]).filter(({ status }) => status.phase !== "Succeeded" && status.phase !== "Failed");
  const waiting = pods.filter(({ metadata, spec }) => !spec.nodeName && !metadata.deletionTimestamp);
  if (waiting.length === 0) return;
  const nodes = (store.list("nodes") as SimNode[]).filter((node) => readyOf(node) === "True" && !node.spec.unschedulable);
  const free = new Map(nodes.map(({ metadata, status }) => [metadata.name, amounts(status.allocatable, 0)]));
  const take = (node: string, pod: SimPod) => {
    const taken = requestsOf(pod);
    free.set(node, Object.fromEntries(Object.entries(free.get(node) ?? {}).map(([key, amount]) => [key, amount - (taken[key] ?? 0)])));
  };
  for (const pod of pods) if (pod.spec.nodeName) take(pod.spec.nodeName, pod);
  for (const pod of waiting) {
    const gated = (pod.spec.schedulingGates ?? []).length > 0;
    const shape = shapeOf(pod);
    const fits = (node: SimNode) => {
      const room = { amounts: free.get(node.metadata.name) ?? {}, devices: [] };
      return whyNot(shape, { ...nodeFacts(node, taintsOf).offer, room }, room, () => false) === undefined;
    };
    const isAvoided = ({ spec: { taints = [] } }: SimNode) =>
      taints.some((taint) => taint.effect === "PreferNoSchedule" && !tolerates(pod.spec.tolerations, taint));
    const target = gated
      ? undefined
      : (nodes.find((node) => !isAvoided(node) && fits(node)) ?? nodes.find((node) => isAvoided(node) && fits(node)));
    const reason = gated ? "SchedulingGated" : "Unschedulable";
    if (target) {
      take(target.metadata.name, pod);
      store.put("pods", { ...pod, spec: { ...pod.spec, nodeName: target.metadata.name }, status: pending(clock) } as SimPod);
    } else if (pod.status.conditions?.[0]?.reason !== reason) {
      store.put("pods", { ...pod, status: { ...pod.status, ...pending(clock, reason) } } as SimPod);
    }
  }
}

/** The status of a pod that does not run yet. @param reason why it has no Node */
export function pending(clock: Clock, reason = ""): SimPod["status"] {
  return {
    phase: "Pending",
    conditions: [{ type: "PodScheduled", status: reason ? "False" : "True", reason, lastTransitionTime: kubeTime(clock) }],
  };
}
