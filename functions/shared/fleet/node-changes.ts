import type { Cluster, NodeView, Picture } from "#adapters/cluster/port.ts";
import { type Input, isSameJson, type Release, shareSubscription } from "#events";

type Watchable = Pick<Cluster, "watch">;

/** Whether two views of a Node differ at most in the renewal of its lease. */
export function isSameNode(one: NodeView | undefined, other: NodeView | undefined): boolean {
  if (one === other || !one || !other) return one === other;
  let key: keyof NodeView;
  for (key in one) if (one[key] !== other[key] && key !== "leaseRenewed" && !isSameJson(one[key], other[key])) return false;
  for (key in other) if (!(key in one)) return false;
  return true;
}

const followChanges = shareSubscription<Watchable, Picture>((cluster, notify) => {
  let known = new Map<string, NodeView>();
  let wasReachable: boolean | undefined;
  return cluster.watch((picture) => {
    const { nodes, reachable } = picture;
    const changed: NodeView[] = [];
    for (const node of picture.changed) {
      if (!isSameNode(node, known.get(node.name))) changed.push(node);
      // Replaced at each renewal, so that an old view does not stay in memory.
      known.set(node.name, node);
    }
    const hasOtherNodes = known.size !== nodes.length;
    if (hasOtherNodes) known = new Map(nodes.map((node) => [node.name, node]));
    if (changed.length > 0 || hasOtherNodes || reachable !== wasReachable) notify({ ...picture, changed });
    wasReachable = reachable;
  });
});

/**
 * Watches the Nodes, ignoring lease renewals, which are almost all changes. Subscribers share one comparison, so a late subscriber is not
 * told about Nodes that have not changed since it subscribed.
 */
export const watchNodeChanges = (cluster: Watchable, onChange: (picture: Picture) => void): Promise<Release> =>
  followChanges(cluster, onChange);

/** A controller input that fires when a Node changes, is added or is removed, and when the API becomes reachable or unreachable. */
export const nodeChanges =
  (cluster: Watchable): Input =>
  (onChange) =>
    followChanges(cluster, onChange);
