import type { Clock } from "#events";
import type { KubeNodes } from "./kube-nodes.ts";
import type { SimPdb, SimPod } from "./kube-objects.ts";
import type { KubePods } from "./kube-pods.ts";
import type { KubeStore } from "./kube-store.ts";

/** What an operator in the simulated cluster works with. */
export interface OperatorWorld {
  readonly store: KubeStore;
  readonly pods: KubePods;
  readonly nodes: KubeNodes;
  readonly clock: Clock;
}

/** A controller with custom resources. */
export interface Operator {
  /** Its collections, by their path. They can only be listed. */
  readonly lists: Readonly<Record<string, () => readonly object[]>>;
  /** Called once a second. */
  reconcile(): void;
}

export const isRunning = ({ nodes }: OperatorWorld, pod: SimPod | undefined): boolean =>
  pod?.status.phase === "Running" && !pod.metadata.deletionTimestamp && nodes.ready(pod.spec.nodeName ?? "");

/** `spec.volumes` for these paths, by the name of the volume. */
export const hostPaths = (paths: Readonly<Record<string, string>>): Record<string, unknown>[] =>
  Object.entries(paths).map(([name, path]) => ({ name, hostPath: { path } }));

/** Creates a budget unless it exists, or without a `spec` deletes it. */
export function setBudget(store: KubeStore, metadata: { name: string; namespace: string }, spec: SimPdb["spec"] | undefined): void {
  if (!spec) store.remove("poddisruptionbudgets", metadata.name, metadata.namespace);
  else if (!store.get("poddisruptionbudgets", metadata.name, metadata.namespace))
    store.put("poddisruptionbudgets", { apiVersion: "policy/v1", kind: "PodDisruptionBudget", metadata, spec } as SimPdb);
}
