import type { NodeView } from "#adapters/cluster/port.ts";
import type { Inventory } from "#adapters/inventory/port.ts";
import { isPlaceholderUuid, lightsout, listed, type Problem, patienceMs, uuidByteOrders } from "#events";

/** A Node that is still not in the inventory after this long is assumed to be left out on purpose. `doctor` still reports it. */
const newForMs = 7 * 86_400_000;

/** Reports, as one problem, the Nodes that have recently joined the cluster and belong to no machine of the inventory. */
export function findNewNodes(nodes: readonly NodeView[], inventory: Pick<Inventory, "machines">, now: number): Problem[] {
  const young = nodes.filter(({ createdAt, machine }) => machine === undefined && now - Date.parse(createdAt ?? "") < newForMs);
  if (young.length === 0) return [];
  const renamed = uuidsWithoutReadyNode(nodes, inventory);
  const names = young.filter(({ systemUUID }) => !renamed.has(systemUUID)).map(({ name }) => name);
  if (names.length === 0) return [];
  const who =
    names.length === 1
      ? `The Node ${names[0]} has joined the cluster and is`
      : `${names.length} Nodes (${listed(names)}) have joined the cluster and are`;
  return [
    {
      kind: "new-nodes",
      severity: "news",
      what: `${who} not in lightsout.yaml`,
      why: "Lightsout recovers only machines in its inventory. This notice disappears after a week, or if you set cluster.newNodes: ignore",
      machines: [],
      commands: [lightsout("init", undefined, "--cluster")],
      // The old Node of a renamed machine stays Ready for a while.
      afterMs: patienceMs,
    },
  ];
}

/** A Node with one of these uuids is a known machine under another name, which has a diagnosis of its own. */
function uuidsWithoutReadyNode(nodes: readonly NodeView[], inventory: Pick<Inventory, "machines">): ReadonlySet<string> {
  const nodeOf = new Map(nodes.map((node) => [node.machine, node]));
  return new Set(
    inventory.machines().flatMap(({ name, uuid: written }) => {
      const node = nodeOf.get(name);
      const uuid = node?.systemUUID || written;
      return node?.ready === "true" || !uuid || isPlaceholderUuid(uuid) ? [] : uuidByteOrders(uuid);
    }),
  );
}
