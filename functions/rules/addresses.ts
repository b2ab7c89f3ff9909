import type { NodeView } from "#adapters/cluster/port.ts";
import type { Machine } from "#adapters/inventory/port.ts";
import { plainAddress } from "#events";

/** The IP addresses that a kubelet reports, if the one in the inventory is not among them. A machine with two networks looks like this too. */
export function otherAddresses({ address }: Machine, node: NodeView | undefined): readonly string[] | undefined {
  if (address === undefined || !node || node.ready === "unknown" || node.addresses.includes(address)) return undefined;
  const declared = plainAddress(address);
  const all = node.addresses.flatMap((one) => plainAddress(one) ?? []);
  return declared !== undefined && all.length > 0 && !all.includes(declared) ? all : undefined;
}
