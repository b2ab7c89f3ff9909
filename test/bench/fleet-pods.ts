import { randomUUID } from "node:crypto";
import type { KubeApi } from "#test/lab/kube-api.ts";
import type { KubeObject } from "#test/lab/kube-objects.ts";

const requests = { cpu: "100m", memory: "256Mi" };

/** Gives a Node 30 pods: 16 of Deployments, 6 of StatefulSets with claims, 6 of DaemonSets and 2 of Jobs. No two have the same owner. */
export function addTypicalPods(cluster: KubeApi, node: string): void {
  const names = (prefix: string, length: number): string[] => Array.from({ length }, (_, index) => `${prefix}${index}-${node}`);
  for (const name of names("agent", 6)) cluster.addPod({ name, node, requests, owner: "DaemonSet" });
  for (const name of names("job", 2)) cluster.addPod({ name, node, requests, owner: "Job" });
  for (const name of names("db", 6)) {
    const volumes = [{ name: "data", persistentVolumeClaim: { claimName: name } }];
    cluster.addPod({ name: `${name}-0`, node, requests, volumes, owner: "StatefulSet" });
  }
  for (const name of names("web", 16)) {
    const pod = cluster.addPod({ name: `${name}-7d9c6b8f45`, node, requests });
    const type = { apiVersion: "apps/v1", kind: "Deployment" };
    const uid = randomUUID();
    cluster.put("deployments", { ...type, metadata: { name, namespace: "default", uid } });
    const replicaSet = cluster.object("replicasets", pod.metadata.name, "default") as KubeObject;
    replicaSet.metadata.ownerReferences = [{ ...type, name, uid, controller: true }];
    cluster.put("replicasets", replicaSet);
  }
}
