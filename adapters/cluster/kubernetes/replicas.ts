import { type PodsAndReplicas, type Replica, stableWorkload, workloadOf } from "../port.ts";
import type { KubeClient } from "./client.ts";
import { refusal } from "./failures.ts";
import { field, items, text, textAt } from "./json.ts";
import type { NodeAccess } from "./nodes.ts";
import { claims, listPods, listPodsIn, mayFinish, podRead, podView, readinessOf } from "./pods.ts";

export async function readReplicas(access: NodeAccess, namespace: string, signal?: AbortSignal): Promise<Replica[]> {
  return (await listPodsIn(access, namespace, signal)).flatMap((pod) => replicaOf(pod) ?? []);
}

export async function readPodsAndReplicas(access: NodeAccess, machine: string, signal?: AbortSignal): Promise<PodsAndReplicas> {
  const listed = await listPods(access, machine, signal);
  return {
    pods: listed.flatMap((pod) => podRead(pod, new Set()) ?? []).map(podView),
    replicas: listed.flatMap((pod) => replicaOf(pod) ?? []),
  };
}

const scalableKinds = ["Deployment", "ReplicaSet", "StatefulSet"];

/** Implements `Cluster.desiredReplicas`. A ReplicaSet decides only if it has no Deployment, because a rollout scales it to zero. */
export async function readDesiredReplicas(client: KubeClient, workload: string, signal?: AbortSignal): Promise<number | undefined> {
  for (const target of new Set([stableWorkload(workload), workload])) {
    const [namespace, kind = "", name] = target.split("/").map(encodeURIComponent);
    if (!scalableKinds.includes(kind)) return undefined;
    const resource = `${kind.toLowerCase()}s`;
    const path = `/apis/apps/v1/namespaces/${namespace}/${resource}/${name}`;
    try {
      const controller = await client.call({ method: "GET", path, target, operation: `read ${resource}`, signal });
      return field(controller, "metadata", "deletionTimestamp") ? 0 : Number(field(controller, "spec", "replicas") ?? 1);
    } catch (error) {
      if (refusal(error)?.status === 403) return undefined;
      if (refusal(error)?.status !== 404) throw error;
    }
  }
  return 0;
}

const timeOf = (value: unknown): number | undefined => Date.parse(text(value) ?? "") || undefined;
const conditionOf = (pod: unknown, type: string): unknown =>
  items(field(pod, "status", "conditions")).find((one) => field(one, "type") === type);

function replicaOf(pod: unknown): Replica | undefined {
  const read = podRead(pod, new Set());
  if (!read?.owner || read.daemonSet || read.mirror || read.ofMachine || read.expendable) return undefined;
  if (read.owner.startsWith("Job/") || (read.finished && !read.deleting)) return undefined;
  const containers = ["initContainerStatuses", "containerStatuses"].flatMap((key) => items(field(pod, "status", key)));
  const { ready = false, wasReady = ready } = readinessOf(pod);
  const error = whyUnscheduled(pod) ?? containers.map(whyNotRunning).find(Boolean);
  return {
    uid: read.uid,
    name: read.name,
    workload: workloadOf(read),
    node: text(field(pod, "spec", "nodeName")),
    createdAt: timeOf(field(pod, "metadata", "creationTimestamp")),
    readyAt: timeOf(field(conditionOf(pod, "Ready"), "lastTransitionTime")),
    isReady: ready,
    wasReady,
    isRunning: containers.some((one) => field(one, "state", "running") !== undefined),
    isDeleting: read.deleting === true,
    ...(mayFinish(pod) && { mayFinish: true }),
    error,
    claims: claims(pod).map((claim) => `${read.namespace}/${claim}`),
  };
}

const reasonOf = (state: unknown): string => [textAt(state, "reason"), textAt(state, "message")].filter(Boolean).join(": ");

function whyUnscheduled(pod: unknown): string | undefined {
  const scheduled = conditionOf(pod, "PodScheduled");
  return field(scheduled, "status") === "False" ? reasonOf(scheduled) || undefined : undefined;
}

function whyNotRunning(container: unknown): string | undefined {
  const name = textAt(container, "name");
  const exitCode = field(container, "state", "terminated", "exitCode");
  if (exitCode) return `container ${name} exited with code ${exitCode}`;
  const waiting = field(container, "state", "waiting");
  const isOrdinary = ["", "ContainerCreating", "PodInitializing"].includes(textAt(waiting, "reason"));
  return isOrdinary ? undefined : `container ${name}: ${reasonOf(waiting)}`;
}
