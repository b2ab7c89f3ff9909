import type { Cluster, NodeView, Picture } from "#adapters/cluster/port.ts";
import { type Input, isSameJson, type Release, shareSubscription } from "#events";

type Watchable = Pick<Cluster, "watch">;

function isOnlyRenewed(node: NodeView, before: NodeView): boolean {
  let fields = 0;
  for (const name in node) {
    const field = name as keyof NodeView;
    if (node[field] !== before[field] && field !== "leaseRenewed" && !isSameJson(node[field], before[field])) return false;
    fields += 1;
  }
  return fields === Object.keys(before).length;
}

const followChanges = shareSubscription<Watchable, Picture>((cluster, notify) => {
  let known = new Map<string, NodeView>();
  let wasReachable: boolean | undefined;
  return cluster.watch((picture) => {
    const { nodes, reachable } = picture;
    const changed: NodeView[] = [];
    for (const node of picture.changed) {
      const before = known.get(node.name);
      if (before && isOnlyRenewed(node, before)) continue;
      known.set(node.name, node);
      changed.push(node);
    }
    const hasOtherNodes = known.size !== nodes.length;
    if (hasOtherNodes) known = new Map(nodes.map((node) => [node.name, node]));
    if (changed.length > 0 || hasOtherNodes || reachable !== wasReachable) notify({ ...picture, changed });
    wasReachable = reachable;
  });
});

/**
 * Watches the Nodes without the renewals of their leases, which are almost all changes. Subscribers share the comparison, so one that
 * comes late does not get the Nodes that have not changed since.
 */
export const watchNodeChanges = (cluster: Watchable, onChange: (picture: Picture) => void): Promise<Release> =>
  followChanges(cluster, onChange);

/** A Node has changed, come or gone, or the API has stopped or begun to answer. */
export const nodeChanges =
  (cluster: Watchable): Input =>
  (onChange) =>
    followChanges(cluster, onChange);
