import type { NodeView } from "#adapters/cluster/port.ts";
import { listed } from "#events";
import type { Ports } from "../../shared/define/define.ts";
import { notYetEvicted } from "../../shared/probes/evicted.ts";
import { judgeNode } from "../../shared/rules/identity.ts";

/** The boot id and system that a run recorded before it took its machine down. */
export interface NotedBefore {
  readonly machine: string;
  readonly bootBefore: string | null;
  readonly systemBefore: string | null;
}

/** Whether a kubelet reports. Ready is not required: the pod network may not tolerate the out-of-service taint. */
export const isReporting = (node: NodeView | undefined): node is NodeView => node?.ready === "true" || node?.ready === "false";

/** Why the cordon and taint of the earlier run must stay; `undefined` if the machine has returned and may be verified. */
export async function whyNotReturned(
  { bootBefore, machine, systemBefore }: NotedBefore,
  node: NodeView | undefined,
  ports: Pick<Ports, "inventory" | "cluster" | "restrictions">,
  signal?: AbortSignal,
): Promise<string | undefined> {
  if (!isReporting(node)) return "its kubelet is not reporting";
  const identity = judgeNode(ports.inventory.machine(machine), node);
  if (identity.says === "refuse") return identity.reason;
  if (node.bootID === bootBefore)
    return "its boot id has not changed, so it was never off. Check its volumes, and that its BMC belongs to it";
  if (systemBefore !== null && node.osImage !== systemBefore) return `it runs ${node.osImage} instead of ${systemBefore}`;
  if (!node.outOfService) return undefined;
  // Only Ceph's fencing needs the taint for a detach that has begun. Any other driver may need this Node to finish the detach.
  const exceptDetaching = !(await ports.restrictions.fences?.wasBlocklisted?.(machine));
  const left = await notYetEvicted(machine, ports, signal, { exceptDetaching });
  return left.length > 0 ? `its Node still has ${listed(left)}` : undefined;
}
