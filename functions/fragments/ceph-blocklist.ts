import type { Step } from "#events";
import type { PublicPorts } from "../define.ts";
import { cephBlocklistMs } from "../fleet/fences.ts";
import { cephBlocklistStep } from "../rules/journals.ts";

/**
 * Waits until ceph-csi may take a fenced machine off Ceph's blocklist. Until then, new pods could not mount their volumes. The taint must
 * be gone already, because the plugin on the Node removes the entry.
 */
export async function untilCephUnblocks(machine: string, step: Step, ports: Pick<PublicPorts, "cluster" | "restrictions">): Promise<void> {
  // A site's function that calls a public fragment may lack the port.
  const fences = ports.restrictions?.fences;
  // Read outside a step, so that other uncordons record none. A replay may skip the wait: no later step depends on it.
  if (!fences || !(await fences.isBlocklisted(machine).catch(() => true))) return;
  // A machine that is lost again must not wait for its next recovery.
  const isOver = async (signal: AbortSignal): Promise<boolean> =>
    !(await fences.isBlocklisted(machine)) || (await ports.cluster.node(machine, signal))?.ready === "unknown";
  await step.until(cephBlocklistStep, isOver, {
    every: "5s",
    within: `${cephBlocklistMs}ms`,
    countsOutages: true,
    expectsTimeout: true,
    planned: true,
  });
}
