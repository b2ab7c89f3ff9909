import type { Step } from "#events";
import type { PublicPorts } from "../define/define.ts";
import { cephBlocklistMs } from "../fleet/fences.ts";
import { cephBlocklistStep } from "../rules/journals.ts";

/**
 * Waits until ceph-csi may take a fenced machine off Ceph's blocklist. Until then, new pods could not mount their volumes. The taint must
 * be gone already, because the plugin on the Node removes the entry.
 */
export async function untilCephUnblocks(machine: string, step: Step, ports: Pick<PublicPorts, "cluster" | "restrictions">): Promise<void> {
  // A site's function that calls a public fragment may lack the port.
  const fences = ports.restrictions?.fences;
  // This is read outside a step, so that the uncordon of a machine that is not blocklisted adds no step to the journal. A replay may then
  // skip the wait, which is safe because no later step depends on it.
  if (!fences || !(await fences.isBlocklisted(machine).catch(() => true))) return;
  // Stop waiting if the machine becomes unresponsive again, so that this wait does not delay its next recovery.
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
