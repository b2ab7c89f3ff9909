import type { Ports } from "../../shared/define/define.ts";
import { maintenanceMarks } from "../../shared/rules/maintenance.ts";
import { nodeIfReachable } from "../../shared/steps/restarted.ts";

/** Whether someone else has cordoned the machine's Node, or marked it for maintenance. Without the API, its last known state counts. */
export async function isInMaintenance(machine: string, ports: Ports, signal: AbortSignal): Promise<boolean> {
  const node = (await nodeIfReachable(machine, ports, signal)) ?? ports.cluster.seen()?.nodes.find((one) => one.machine === machine);
  return node !== undefined && maintenanceMarks(node, ports.inventory.site).length > 0;
}
