import { keepsGpuPodsOff, type NodeView } from "#adapters/cluster/port.ts";
import { type MachineGpus, openFaults } from "#events";
import type { PublicPorts } from "../define/define.ts";
import { seriousFaults } from "../rules/gpus/gpu-storms.ts";
import { hasFailedToStart } from "../rules/gpus/gpu-verdict.ts";

// How many GPUs a Node offers, and whether those are all.

/** The driver and the device plugin need this long after a boot. */
export const startMs = 5 * 60_000;

type Offering = NodeView & { readonly byDra?: true };

/** A machine's Node. If no device plugin offers its GPUs, `gpus` counts the cards of the DRA driver. */
export async function nodeWithGpus(
  machine: string,
  { cluster, inventory }: Pick<PublicPorts, "cluster" | "inventory">,
  signal: AbortSignal | undefined,
): Promise<Offering | undefined> {
  const node = await cluster.node(machine, signal);
  if (node?.ready !== "true" || node.gpus.capacity > 0 || inventory.machine(machine).gpus === 0) return node;
  const count = await cluster.draGpus(machine, signal);
  return count === 0 ? node : { ...node, gpus: { allocatable: count, capacity: count }, byDra: true };
}

/** Whether a Node from `nodeWithGpus` is Ready and offers all GPUs of the machine. A Node that accepts no GPU pods needs no GPUs. */
export const isServing = (machine: string, node: NodeView | undefined, { inventory }: Pick<PublicPorts, "inventory">): boolean =>
  node?.ready === "true" && (keepsGpuPodsOff(node) || node.gpus.allocatable >= inventory.machine(machine).gpus);

/** How many GPUs a Node should offer, if it offers fewer. A Node that offers none is not judged: it may provide its GPUs in another way. */
export function lacksOf({ gpus, outOfService, ready }: NodeView, expected: number): number | undefined {
  const wanted = Math.max(gpus.capacity, expected);
  return ready === "true" && !outOfService && gpus.capacity > 0 && gpus.allocatable < wanted ? wanted : undefined;
}

/** Records how many GPUs the Node offers while no GPU has a serious fault. A repair must bring that many back. */
export function withOffered(record: MachineGpus, node: Offering | undefined, now: number): MachineGpus {
  const { boot, offered } = record;
  const isFaulty = seriousFaults(record).length > 0 || openFaults(record).some(hasFailedToStart);
  if (node?.ready !== "true" || node.bootID !== boot?.id || (offered !== undefined && isFaulty)) return record;
  if (node.gpus.capacity === 0 && now - boot.at < startMs) return record;
  const { byDra: _, ...rest } = record;
  return { ...rest, offered: node.gpus.capacity, ...(node.byDra && { byDra: true }) };
}
