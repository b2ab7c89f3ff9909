import { type NodeIndex, type NodeView, type Picture, takesNewPods } from "./port.ts";

/** An index that follows the pictures of a watch. It reads only the Nodes that have changed, unless one has gone. */
export function createNodeIndex(): NodeIndex & { take(picture: Picture): void } {
  const names = new Set<string>();
  const byMachine = new Map<string, NodeView>();
  const notServing = new Set<string>();
  const put = (node: NodeView) => {
    names.add(node.name);
    if (node.machine === undefined) return;
    byMachine.set(node.machine, node);
    if (takesNewPods(node)) notServing.delete(node.machine);
    else notServing.add(node.machine);
  };
  return {
    byMachine,
    notServing,
    take({ changed, nodes }) {
      for (const node of changed) put(node);
      if (names.size === nodes.length) return;
      for (const machine of byMachine.keys()) notServing.add(machine);
      names.clear();
      byMachine.clear();
      for (const node of nodes) put(node);
    },
  };
}
