import { createHash } from "node:crypto";
import type { SimAttachment, SimNode, SimPod } from "./kube-objects.ts";
import { hostPaths, isRunning, type Operator, type OperatorWorld, setBudget } from "./kube-operator.ts";

export interface LonghornSpec {
  /** The Nodes that run its manager. */
  readonly nodes: readonly string[];
  /** For each volume, the Nodes with a replica. */
  readonly volumes?: Readonly<Record<string, readonly string[]>>;
  /** The Nodes for which somebody has switched its scheduling off. */
  readonly withoutScheduling?: readonly string[];
}

const namespace = "longhorn-system";
const api = "/apis/longhorn.io/v1beta2";
const volumesOfPod = hostPaths({ host: "/", "engine-binaries": "/var/lib/longhorn/engine-binaries/" });

/**
 * Longhorn's instance managers and their budgets, after controller/instance_manager_controller.go of longhorn-manager, with the default
 * drain policy `block-if-contains-last-replica`. A replica is healthy while its instance manager runs.
 */
export function createLonghorn(world: OperatorWorld, { nodes, volumes = {}, withoutScheduling = [] }: LonghornSpec): Operator {
  const { pods, store } = world;
  const names = new Map(nodes.map((node) => [node, `instance-manager-${createHash("sha512").update(node).digest("hex").slice(0, 32)}`]));
  const switchedOff = new Set(withoutScheduling);
  const podOn = (node: string) => store.get("pods", names.get(node) ?? "", namespace) as SimPod | undefined;
  const runsOn = (node: string) => isRunning(world, podOn(node));
  const isProtected = (node: string) => runsOn(node) && store.get("poddisruptionbudgets", names.get(node) ?? "", namespace) !== undefined;
  const mayGo = (node: string) =>
    !(store.list("volumeattachments") as SimAttachment[]).some(
      ({ spec }) => spec.nodeName === node && spec.attacher === "driver.longhorn.io",
    ) && Object.values(volumes).every((on) => !on.includes(node) || on.some((other) => other !== node && isProtected(other)));

  const replicas = () =>
    Object.entries(volumes).flatMap(([volumeName, on]) =>
      on.map((nodeID, at) => {
        const [healthyAt, failedAt] = ["2026-01-01T00:00:00Z", runsOn(nodeID) ? "" : "2026-01-02T00:00:00Z"];
        return { metadata: { name: `${volumeName}-r-${at}`, namespace }, spec: { volumeName, nodeID, healthyAt, failedAt } };
      }),
    );
  const volumeOf = ([name, on]: [string, readonly string[]]) => ({
    metadata: { name, namespace },
    status: { state: "attached", robustness: on.every(runsOn) ? "healthy" : on.some(runsOn) ? "degraded" : "faulted" },
  });

  return {
    lists: {
      [`${api}/volumes`]: () => Object.entries(volumes).map(volumeOf),
      [`${api}/engines`]: () => [],
      [`${api}/replicas`]: replicas,
      [`${api}/nodes`]: () => nodes.map((name) => ({ metadata: { name, namespace }, spec: { allowScheduling: !switchedOff.has(name) } })),
    },
    reconcile() {
      for (const [node, name] of names) {
        const found = store.get("nodes", node) as SimNode | undefined;
        const labels = { "longhorn.io/component": "instance-manager", "longhorn.io/node": node };
        // Its record goes with the Node, and the next one has the defaults.
        if (!found) switchedOff.delete(node);
        if (found?.spec.unschedulable) {
          if (runsOn(node) && mayGo(node)) setBudget(store, { name, namespace }, undefined);
        } else if (runsOn(node)) setBudget(store, { name, namespace }, { minAvailable: 1, selector: { matchLabels: labels } });
        else if (!podOn(node) && world.nodes.ready(node))
          pods.add({ name, namespace, node, owner: "InstanceManager", labels, volumes: volumesOfPod, phase: "Pending" });
      }
    },
  };
}
