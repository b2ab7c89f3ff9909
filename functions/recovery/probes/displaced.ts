import { type ClaimedVolume, type Cluster, type Replica, stableWorkload } from "#adapters/cluster/port.ts";
import type { Displaced, DisplacedWorkload } from "#events";
import { findSecondWriter, isFollowed, type Sighting } from "../rules/displaced.ts";

export const namespaceOf = (workload: string): string => workload.split("/", 1)[0] ?? "";

export type WorkloadReader = (workload: DisplacedWorkload) => Promise<Pick<Sighting, "replicas" | "volumes">>;

/**
 * Returns a reader that lists each namespace at most once, and the volumes only if a workload has claims.
 *
 * @param mask hides secrets in the errors of pods and volumes, before they are shortened and stored
 */
export function createWorkloadReader(cluster: Cluster, signal: AbortSignal, mask = (text: string): string => text): WorkloadReader {
  const masked = <Item extends { readonly error?: string | undefined }>(item: Item): Item =>
    item.error === undefined ? item : { ...item, error: mask(item.error) };
  const namespaces = new Map<string, Promise<Map<string, Replica[]>>>();
  let volumes: Promise<Map<string, ClaimedVolume>> | undefined;
  const list = async (namespace: string): Promise<Map<string, Replica[]>> =>
    Map.groupBy((await cluster.replicaStates(namespace, signal)).map(masked), ({ workload }) => stableWorkload(workload));
  return async ({ claims, workload }) => {
    const namespace = namespaceOf(workload);
    const listing = namespaces.get(namespace) ?? list(namespace);
    namespaces.set(namespace, listing);
    const replicas = (await listing).get(workload) ?? [];
    if (claims.length === 0) return { replicas, volumes: new Map() };
    volumes ??= cluster
      .claimedVolumes(signal)
      .then((all) => new Map(all.map((one) => [one.claim, { ...one, attachments: one.attachments.map(masked) }])));
    return { replicas, volumes: await volumes };
  };
}

/** Whether a pod on another Node uses a ReadWriteOnce volume of this unfenced machine. */
export async function hasSecondWriter(record: Displaced | undefined, read: WorkloadReader): Promise<boolean> {
  if (!record || record.isSafe) return false;
  for (const workload of record.workloads.filter((one) => isFollowed(one) && one.claims.length > 0))
    if (findSecondWriter(workload, { ...record, ...(await read(workload)) })) return true;
  return false;
}
