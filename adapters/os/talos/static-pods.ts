import { present } from "#events";
import type { StaticPod } from "../port.ts";
import type { Ask } from "./client.ts";
import { listResources } from "./resources.ts";
import { items, record, text } from "./spec.ts";

/** Its spec is the pod's status, which Talos reads from the kubelet every 15 s (1.13.9: controllers/k8s/kubelet_static_pod.go). */
const statuses = { namespace: "k8s", type: "StaticPodStatuses.kubernetes.talos.dev" };

/** Reads the static pods of a control plane. */
export async function readStaticPods(ask: Ask, signal: AbortSignal | undefined): Promise<StaticPod[]> {
  const found = await listResources(ask, statuses, { operation: "static pods", signal });
  return found.map(({ id, spec }) => {
    const ready = items(spec.conditions).some((one) => record(one)?.type === "Ready" && record(one)?.status === "True");
    const state = record(record(items(spec.containerStatuses)[0])?.state);
    return { id, ready, ...present({ reason: text(record(state?.waiting ?? state?.terminated)?.reason)?.slice(0, 100) }) };
  });
}
