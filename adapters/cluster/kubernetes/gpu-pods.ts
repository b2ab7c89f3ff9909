import { gpuFaultValue, noGpuPods } from "../port.ts";
import type { KubeClient } from "./client.ts";
import { refusal } from "./failures.ts";
import { field, items } from "./json.ts";
import { changeNode, type NodeAccess, readNode } from "./nodes.ts";
import { removeTaint } from "./taint.ts";

/** Whether the policy of `deploy/kubernetes/gpu-pods.yaml` is in force. One that we may not read counts as absent. */
export async function hasGpuPolicy(client: KubeClient, signal?: AbortSignal): Promise<boolean> {
  const exists = (version: string, resource: string) => {
    const path = `/apis/admissionregistration.k8s.io/${version}/${resource}/lightsout-gpu-pods`;
    return client.call({ method: "GET", path, target: path, operation: "read the policy for GPU pods", signal }).then(
      () => true,
      (error: unknown) => {
        if ([403, 404].includes(refusal(error)?.status ?? 0)) return false;
        throw error;
      },
    );
  };
  for (const version of ["v1", "v1beta1"]) {
    if (await exists(version, "mutatingadmissionpolicybindings")) return await exists(version, "mutatingadmissionpolicies");
  }
  return false;
}

const isOurs = (taint: unknown) => field(taint, "key") === noGpuPods;

/** Implements `Cluster.keepGpuPodsOff`. The label and the taint are one write. */
export async function keepGpuPodsOff(access: NodeAccess, machine: string, gate: () => Promise<void>, signal?: AbortSignal): Promise<void> {
  const ours = (await hasGpuPolicy(access.client, signal)) ? [] : [{ key: noGpuPods, value: gpuFaultValue, effect: "NoSchedule" }];
  const decide = (node: unknown) => {
    const taints = [...items(field(node, "spec", "taints")).filter((taint) => !isOurs(taint)), ...ours];
    return { done: undefined, gate, patch: { metadata: { labels: { [noGpuPods]: gpuFaultValue } }, spec: { taints } } };
  };
  await changeNode(access, machine, "keep GPU pods off", decide, signal);
}

/** Implements `Cluster.liftGpuTaint`. */
export const liftGpuTaint = (access: NodeAccess, machine: string, signal?: AbortSignal): Promise<void> =>
  removeTaint(access, machine, noGpuPods, `remove the taint ${noGpuPods}`, signal);

/** Implements `Cluster.unlabel`. */
export async function unlabel(access: NodeAccess, machine: string, key: string, signal?: AbortSignal): Promise<void> {
  const operation = `remove the label ${key}`;
  if (!(await readNode(access, machine, operation, signal))) return;
  const decide = (node: unknown) => {
    const taints = items(field(node, "spec", "taints"));
    const kept = taints.filter((taint) => field(taint, "key") !== key);
    if (field(node, "metadata", "labels", key) === undefined && kept.length === taints.length) return { done: undefined };
    return { done: undefined, patch: { metadata: { labels: { [key]: null } }, spec: { taints: kept.length > 0 ? kept : null } } };
  };
  await changeNode(access, machine, operation, decide, signal);
}
