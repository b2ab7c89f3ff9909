import { rememberCluster, type SeenCluster } from "#adapters/cluster/cluster-seen.ts";
import { clusterless, noCluster, noScheduling } from "#adapters/cluster/clusterless.ts";
import { clusterIfReadable } from "#adapters/cluster/kubernetes/kubeconfig.ts";
import { createKubernetesCluster } from "#adapters/cluster/kubernetes/mod.ts";
import type { Inventory } from "#adapters/inventory/port.ts";
import type { Scheduling } from "#adapters/scheduling/port.ts";
import type { ReadObjects } from "#adapters/storage/mod.ts";
import { type Clock, explain, type RuntimeLog, systemClock } from "#events";
import type { Config } from "../schema/schema.ts";

/** The configured cluster, or the cluster of a kubeconfig that was passed as text. */
export interface OpenCluster extends SeenCluster {
  /** Whether a cluster is configured. */
  readonly configured: boolean;
  /** The address of its API, which tells whether a reload has changed the cluster. */
  readonly server?: string | undefined;
  readonly scheduling: Scheduling;
  /** Reads a collection of the Kubernetes API. Returns `undefined` if the cluster has no such resource. */
  readonly readObjects: ReadObjects;
  close(): Promise<void>;
}

/** Sends no request before the first call. If no cluster is configured, machines have no Nodes, and calls that need a cluster fail. */
export function openCluster(
  config: Config,
  options: { inventory: Inventory; log: Pick<RuntimeLog, "note">; text?: string | undefined; clock: Clock },
): OpenCluster {
  const { clock, inventory, log, text } = options;
  const { context, kubeconfig: file } = config.cluster ?? {};
  if (text === undefined && file === undefined) {
    const health = () => ({ ok: true, detail: "no cluster is configured" });
    return {
      ...rememberCluster(clusterless),
      health,
      configured: false,
      scheduling: noScheduling,
      readObjects: noCluster,
      close: async () => undefined,
    };
  }
  const kubeconfig = { ...(text === undefined ? { file: file ?? "" } : { text }), ...(context !== undefined && { context }) };
  const cluster = createKubernetesCluster({
    kubeconfig,
    site: config.site,
    nodeOf: (machine) => inventory.machine(machine).node,
    machineOf: (node) => inventory.byNode(node)?.name,
    clock: systemClock,
    runtimeClock: clock,
    onProblem: (error) => log.note("warn", `cluster: ${explain(error)}`),
  });
  return {
    ...rememberCluster(cluster),
    configured: true,
    server: clusterIfReadable(kubeconfig)?.server,
    scheduling: cluster.scheduling,
    readObjects: cluster.readObjects,
    close: () => cluster.close(),
  };
}
