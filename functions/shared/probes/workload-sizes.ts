import type { Cluster } from "#adapters/cluster/port.ts";
import { ignoreDeviceFailure } from "#events";

/** The number of machines of each workload. If the cluster does not respond, no size is known, and every workload stays a suspect. */
export async function sizesOfSuspects(
  workloads: readonly string[],
  cluster: Pick<Cluster, "workloadSizes">,
  signal?: AbortSignal,
): Promise<ReadonlyMap<string, number>> {
  const sizes = workloads.length > 0 ? await cluster.workloadSizes(workloads, signal).catch(ignoreDeviceFailure) : undefined;
  return sizes ?? new Map();
}
