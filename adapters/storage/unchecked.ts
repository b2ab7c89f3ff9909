// Storage that replicates across Nodes, and whose health Lightsout cannot read. The drivers of the PersistentVolumes reveal it.

import { type Clock, hourMs } from "#events";
import { field, textAt } from "../cluster/kubernetes/json.ts";
import type { ReadObjects } from "./port.ts";

interface Product {
  readonly name: string;
  readonly driver: string;
  /** The label of the Nodes that store its data, if the product has one. */
  readonly label?: readonly [key: string, value: string];
  /** Selects the pods that serve its replicas. A Node without such a pod serves none. */
  readonly agents?: string;
}

const products: readonly Product[] = [
  { name: "Piraeus (LINSTOR)", driver: "linstor.csi.linbit.com", agents: "app.kubernetes.io/component=linstor-satellite" },
  { name: "Mayastor", driver: "io.openebs.csi-mayastor", label: ["openebs.io/engine", "mayastor"] },
  { name: "OpenEBS cStor", driver: "cstor.csi.openebs.io", agents: "app=cstor-pool" },
  { name: "OpenEBS Jiva", driver: "jiva.csi.openebs.io", agents: "openebs.io/component=jiva-replica" },
  { name: "Portworx", driver: "pxd.portworx.com", agents: "name=portworx" },
];

/** With this label, an operator states that a Node stores no replicas, although it may run an agent to mount volumes. */
export const noReplicasLabel = "lightsout.dev/no-replicas";

const nameOf = (node: unknown): string => textAt(node, "metadata", "name");
const hasLabel = (node: unknown, key: string, value: string): boolean => field(node, "metadata", "labels", key) === value;

export interface UncheckedStorage {
  /** A sentence about the cluster's unchecked storage; `undefined` if it has none. */
  describe(isFresh: boolean, signal?: AbortSignal): Promise<string | undefined>;
  /** The Nodes that may store such data, each with the reason. Unless labels or agents show which they are, that is every Node. */
  nodes(isFresh: boolean, signal?: AbortSignal): Promise<Map<string, string>>;
}

/** A cluster may have thousands of volumes, so they are listed only once an hour, unless the caller needs a fresh answer. */
export function createUncheckedStorage(readObjects: ReadObjects, clock: Clock): UncheckedStorage {
  let last: { readonly at: number; readonly found: readonly Product[] } | undefined;
  /** When each Node last had an agent. A Node keeps its replicas while its agent is being replaced. */
  const agentSeenAt = new Map<string, number>();

  async function findProducts(isFresh: boolean, signal?: AbortSignal): Promise<readonly Product[]> {
    if (!isFresh && last && Math.abs(clock.now() - last.at) < hourMs) return last.found;
    const volumes = (await readObjects("/api/v1/persistentvolumes", signal)) ?? [];
    const drivers = new Set(volumes.map((volume) => field(volume, "spec", "csi", "driver")));
    last = { at: clock.now(), found: products.filter(({ driver }) => drivers.has(driver)) };
    return last.found;
  }

  /** The Nodes that may store the product's replicas. Without evidence, these are all Nodes. */
  async function findHolders({ agents, label }: Product, nodes: readonly unknown[], signal?: AbortSignal): Promise<readonly unknown[]> {
    const labelled = nodes.filter((node) => label && hasLabel(node, ...label));
    if (labelled.length > 0) return labelled;
    if (agents === undefined) return nodes;
    const pods = (await readObjects(`/api/v1/pods?labelSelector=${encodeURIComponent(agents)}`, signal)) ?? [];
    const hosts = pods.map((pod) => textAt(pod, "spec", "nodeName"));
    for (const [name, at] of agentSeenAt) if (clock.mono() - at >= hourMs) agentSeenAt.delete(name);
    for (const name of hosts) agentSeenAt.set(name, clock.mono());
    // An installation may label its agents differently, and an unscheduled agent may have its data on any Node.
    if (hosts.length === 0 || hosts.includes("")) return nodes;
    return nodes.filter((node) => agentSeenAt.has(nameOf(node)));
  }

  return {
    async describe(isFresh, signal) {
      const names = (await findProducts(isFresh, signal)).map(({ name }) => name);
      return names.length > 0 ? `Lightsout cannot check the replicas of ${names.join(" and ")}` : undefined;
    },
    async nodes(isFresh, signal) {
      const found = await findProducts(isFresh, signal);
      const nodes = found.length > 0 ? ((await readObjects("/api/v1/nodes", signal)) ?? []) : [];
      const reasons = new Map<string, string>();
      for (const product of found) {
        const holders = (await findHolders(product, nodes, signal)).filter((node) => !hasLabel(node, noReplicasLabel, "true"));
        for (const node of holders) reasons.set(nameOf(node), `it may store replicas of ${product.name}, which Lightsout cannot check`);
      }
      return reasons;
    },
  };
}
