import type { NodeView } from "#adapters/cluster/port.ts";
import type { Machine } from "#adapters/inventory/port.ts";
import { plainAddress } from "#events";

/**
 * The IP addresses that a kubelet reports, if the address in the inventory is not among them. This can also happen on a machine with two
 * networks.
 */
export function otherAddresses({ address }: Machine, node: NodeView | undefined): readonly string[] | undefined {
  if (address === undefined || !node || node.ready === "unknown" || node.addresses.includes(address)) return undefined;
  const declared = plainAddress(address);
  const all = node.addresses.flatMap((one) => plainAddress(one) ?? []);
  return declared !== undefined && all.length > 0 && !all.includes(declared) ? all : undefined;
}
