import type { NodeView } from "#adapters/cluster/port.ts";
import type { Machine } from "#adapters/inventory/port.ts";
import type { Why } from "#adapters/operator/port.ts";
import { humanDuration } from "#events";
import type { Ports } from "../../../shared/define/define.ts";
import { evictAfterMs } from "../../rules/eviction/limits.ts";

/** Describes for `lightsout why` when a machine's stateless pods would be evicted; `undefined` if the machine has no `evictAfter`. */
export async function evictionOf(machine: Machine, node: NodeView | undefined, ports: Ports): Promise<Why["eviction"]> {
  const afterMs = evictAfterMs(machine, node);
  if (afterMs === undefined || ports.cluster.absent) return undefined;
  const missing = node ? await ports.evictions.missingPermissions() : [];
  const lacks = missing.length > 0 ? `Lightsout lacks the permissions ${missing.join(", ")}` : undefined;
  const obstacle = lacks ?? (node ? await ports.evictions.obstacle(machine.name, node) : "its Node cannot be read");
  const time = `stateless pods are evicted after ${humanDuration(afterMs)} of silence`;
  return { afterMs, ...(obstacle && { obstacle }), text: obstacle ? `${time}, but not now: ${obstacle}` : time };
}
