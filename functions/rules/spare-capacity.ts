import type { Load } from "#adapters/scheduling/port.ts";
import { listed } from "#events";
import { place } from "./placement.ts";

/** A kubelet runs some hundreds of pods. Without these limits, anybody who can create pods could make the check take very long. */
const maxMoving = 1000;
/** A pod whose demands are longer than this as JSON fits nowhere. */
const longestShape = 10_000;

/**
 * Whether the pods of the Node `own` fit on the other Nodes that take pods. A yes can be wrong, because `Cluster.load` leaves out volumes
 * and DRA devices, and because affinity to other workloads is ignored. A no can be wrong, because a better packing might fit.
 */
export function spareCapacity({ nodes }: Load, own: string): { fits: boolean; why: string } {
  const moving = nodes.get(own)?.pods ?? [];
  if (moving.length > maxMoving) {
    return { fits: false, why: `${moving.length} pods would have to move, and Lightsout checks the room for at most ${maxMoving}` };
  }
  const serving = [...nodes].flatMap(([name, node]) => (name !== own && node.ready && !node.cordoned ? { machine: name, ...node } : []));
  const pods = moving.filter(({ shape }) => JSON.stringify(shape).length <= longestShape);
  const { on } = place({ pods, serving, coming: [], sleepers: [], selects: () => false });
  const left = moving.map(({ name }) => name).filter((name) => !on.has(name));
  if (left.length > 0) return { fits: false, why: `no other node has room for ${listed(left)}` };
  return { fits: true, why: `${moving.length} pods fit on ${serving.length} other nodes` };
}
