import { type Cluster, hasEnded, workloadsOn } from "#adapters/cluster/port.ts";
import type { Inventory } from "#adapters/inventory/port.ts";
import { displacedRecord, type RuntimeContext, timeoutOn } from "#events";
import { createWorkloadReader, hasSecondWriter } from "../probes/displaced.ts";

/** The cluster is asked about a machine at most this often. */
const keptMs = 90_000;
/** How long the last answer is used while the API does not answer, so that a short outage pages nobody. */
const staleMs = 10 * 60_000;

/**
 * Returns a test of whether other machines cover for a machine that is down: that machine is neither a control plane nor a pet, and each of
 * its workloads has a Ready pod elsewhere. If that cannot be read, the result is false.
 */
export function createIsCovered(
  { cluster, inventory }: { readonly cluster: Cluster; readonly inventory: Inventory },
  { clock, incidents, store }: Pick<RuntimeContext, "clock" | "incidents" | "store">,
): (machine: string) => Promise<boolean> {
  const answers = new Map<string, { readonly at: number; readonly covered: boolean }>();
  async function ask(machine: string): Promise<boolean> {
    const signal = timeoutOn(clock, 5000);
    const pods = (await cluster.pods(machine, signal)).filter((pod) => !hasEnded(pod));
    if (pods.some(({ irreplaceable }) => irreplaceable === "pet")) return false;
    // A recovery removes the machine's pods, so the workloads that the incident has recorded count too.
    const incident = await incidents.of(machine);
    const workloads = [...workloadsOn(pods).workloads, ...((incident?.state === "open" && incident.workloads) || [])];
    const replicas = await cluster.replicas(workloads, signal, { readyWithout: machine });
    if (!workloads.every((workload) => (replicas.get(workload) ?? 0) > 0)) return false;
    // A pod that shares a volume with the unfenced machine is a danger, not a cover.
    return !(await hasSecondWriter(await displacedRecord.get(store, machine), createWorkloadReader(cluster, signal)));
  }
  return async (machine) => {
    if (!inventory.has(machine)) return false;
    const { pet, role } = inventory.machine(machine);
    if (pet || role === "control-plane") return false;
    const now = clock.mono();
    const last = answers.get(machine);
    if (last && now - last.at < keptMs) return last.covered;
    const covered = await ask(machine).catch(() => undefined);
    if (covered !== undefined) answers.set(machine, { at: now, covered });
    return covered ?? (last?.covered === true && now - last.at < staleMs);
  };
}
