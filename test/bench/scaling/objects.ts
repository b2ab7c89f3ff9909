// Pods and Nodes as the Kubernetes API has them.
import type { Machine, Pod } from "./scheduler.ts";
import type { Amounts } from "./trace.ts";

export const modelLabel = "nvidia.com/gpu.product";
export const gpu = "nvidia.com/gpu";
const quantities = ({ cpu, gpus, mib }: Amounts) => ({ cpu: `${cpu}m`, memory: `${mib}Mi`, ...(gpus > 0 && { [gpu]: String(gpus) }) });

export function podObject(pod: Pod, nodeName?: string) {
  const isJob = pod.kind === "Job";
  const owner = isJob
    ? { apiVersion: "batch/v1", kind: "Job", name: pod.workload }
    : { apiVersion: "apps/v1", kind: "ReplicaSet", name: `${pod.workload}-5d8f` };
  const nodeSelectorTerms = [{ matchExpressions: [{ key: modelLabel, operator: "In", values: pod.models }] }];
  return {
    metadata: {
      name: pod.name,
      namespace: "default",
      labels: { app: pod.workload, ...(!isJob && { "pod-template-hash": "5d8f" }) },
      ownerReferences: [{ ...owner, uid: pod.workload, controller: true }],
    },
    spec: {
      nodeName,
      restartPolicy: isJob ? "Never" : "Always",
      containers: [{ name: "main", image: "work", resources: { requests: quantities(pod), limits: quantities(pod) } }],
      tolerations: pod.gpus > 0 ? [{ key: gpu, operator: "Exists", effect: "NoSchedule" }] : [],
      ...(pod.models.length > 0 && {
        affinity: { nodeAffinity: { requiredDuringSchedulingIgnoredDuringExecution: { nodeSelectorTerms } } },
      }),
    },
    status: nodeName
      ? { phase: "Running" }
      : { phase: "Pending", conditions: [{ type: "PodScheduled", status: "False", reason: "Unschedulable" }] },
  };
}

interface Marks {
  readonly labels: Record<string, string>;
  readonly taints: Record<string, string>;
  readonly unschedulable: boolean;
  readonly reported: boolean;
}

export const nodeObject = (machine: Machine, { labels, reported, taints, unschedulable }: Marks, isReady: boolean) => ({
  metadata: { name: machine.name, labels: { "kubernetes.io/hostname": machine.name, ...labels } },
  spec: {
    unschedulable,
    taints: Object.entries(taints).map(([key, text]) => ({ key, value: text.split(":").at(-2), effect: text.split(":").at(-1) })),
  },
  status: {
    ...(reported && { allocatable: { ...quantities(machine), pods: "110" }, capacity: { ...quantities(machine), pods: "110" } }),
    conditions: [{ type: "Ready", status: isReady ? "True" : "Unknown" }],
  },
});
