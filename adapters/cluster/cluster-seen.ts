import { explain } from "#events";
import type { ReadinessOf } from "../triggers/port.ts";
import { createNodeIndex } from "./node-index.ts";
import type { Cluster, NodeView } from "./port.ts";

/** A cluster that remembers the last known addresses of its Nodes, which are Ready, and whether its API answered. */
export interface SeenCluster {
  readonly cluster: Cluster;
  /** The last known address of a machine's Node, for machines without an address in the inventory. */
  addressOf(machine: string): string | undefined;
  readonly readinessOf: ReadinessOf;
  /** Whether the API answered the last time the Nodes were read. */
  health(): { readonly ok: boolean; readonly detail: string };
}

export function rememberCluster(cluster: Cluster): SeenCluster {
  const known = new Map<string, string>();
  let last = { ok: false, detail: "the Kubernetes API has not responded yet" };
  const index = createNodeIndex();
  let isReachable = false;
  const remember = (nodes: readonly NodeView[]) => {
    for (const { machine, addresses } of nodes) if (machine !== undefined && addresses[0] !== undefined) known.set(machine, addresses[0]);
  };
  return {
    addressOf: (machine) => known.get(machine),
    readinessOf: (machine) => (isReachable ? (index.byMachine.get(machine)?.ready ?? "missing") : undefined),
    health: () => last,
    cluster: {
      ...cluster,
      index: () => (cluster.seen()?.reachable ? index : undefined),
      async node(machine, signal) {
        const node = await cluster.node(machine, signal);
        if (node) remember([{ ...node, machine }]);
        return node;
      },
      async nodes(signal) {
        try {
          const nodes = await cluster.nodes(signal);
          last = { ok: true, detail: `${nodes.length} nodes` };
          remember(nodes);
          return nodes;
        } catch (error) {
          last = { ok: false, detail: explain(error) };
          throw error;
        }
      },
      watch: (onChange) =>
        cluster.watch((picture) => {
          last = picture.reachable
            ? { ok: true, detail: `${picture.nodes.length} nodes` }
            : { ok: false, detail: "the Kubernetes API is not responding" };
          isReachable = picture.reachable;
          index.take(picture);
          remember(picture.changed);
          onChange(picture);
        }),
    },
  };
}
