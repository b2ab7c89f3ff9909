import type { Cluster, NodeView } from "#adapters/cluster/port.ts";

/** The Nodes by machine as the watch last reported them; `undefined` while the cluster does not answer. */
export function nodesSeen(cluster: Cluster): ReadonlyMap<string, NodeView> | undefined {
  const seen = cluster.seen();
  return seen?.reachable ? byMachine(seen.nodes) : undefined;
}

/** The index by machine for each list of Nodes, so that all readers of the same list share one index. */
const indexes = new WeakMap<readonly NodeView[], ReadonlyMap<string, NodeView>>();

export function byMachine(nodes: readonly NodeView[]): ReadonlyMap<string, NodeView> {
  const known = indexes.get(nodes);
  if (known) return known;
  const found = new Map<string, NodeView>();
  indexes.set(nodes, found);
  for (const node of nodes) if (node.machine !== undefined) found.set(node.machine, node);
  return found;
}
