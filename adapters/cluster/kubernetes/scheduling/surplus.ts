import { surplusTaint } from "../../../scheduling/port.ts";
import { field, items } from "../json.ts";
import { changeNode, type NodeAccess, readNode } from "../nodes.ts";

/** Implements `Scheduling.setSurplus`. */
export async function setSurplus(access: NodeAccess, machine: string, isSurplus: boolean, signal?: AbortSignal): Promise<void> {
  const operation = `${isSurplus ? "set" : "remove"} the taint ${surplusTaint}`;
  const decide = (node: unknown) => {
    const all = items(field(node, "spec", "taints"));
    const others = all.filter((taint) => field(taint, "key") !== surplusTaint);
    const isTainted = others.length < all.length;
    if (isTainted === isSurplus) return { done: undefined };
    const taints = isSurplus ? [...others, { key: surplusTaint, effect: "PreferNoSchedule" }] : others;
    return { done: undefined, patch: { spec: { taints } } };
  };
  if (await readNode(access, machine, operation, signal)) await changeNode(access, machine, operation, decide, signal);
}
