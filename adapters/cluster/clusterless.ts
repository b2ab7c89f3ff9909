import { DeviceError } from "#events";
import type { Scheduling } from "../scheduling/port.ts";
import type { Cluster } from "./port.ts";

/** Always throws `LO_CLUSTER_UNREACHABLE`, because no cluster is configured. */
export const noCluster = async (target: string): Promise<never> => {
  throw new DeviceError("LO_CLUSTER_UNREACHABLE", { target, operation: "ask the cluster", effect: "none" }, "no cluster is configured", {
    hint: "Set cluster.kubeconfig in lightsout.yaml",
  });
};

/** Used if no cluster is configured: machines have no Nodes, and calls that need a cluster fail. */
export const clusterless: Cluster = {
  absent: true,
  node: async () => undefined,
  nodes: async () => [],
  cordon: noCluster,
  uncordon: async () => "theirs",
  drain: noCluster,
  previewDrain: noCluster,
  pods: async () => [],
  pets: async () => new Map(),
  podsByMachine: async () => new Map(),
  podsWithOwners: async () => [],
  missingForOwners: async () => [],
  failedDaemonPods: async () => [],
  evict: noCluster,
  workloadSizes: async () => new Map(),
  replicas: async () => new Map(),
  podsAndReplicas: async () => ({ pods: [], replicas: [] }),
  desiredReplicas: async () => undefined,
  replicaStates: async () => [],
  claimedVolumes: async () => [],
  attachments: async () => [],
  isFencedByCeph: async () => false,
  services: async () => [],
  checkAccess: async () => undefined,
  removeTerminatingPods: async () => ({ removed: [], left: [] }),
  taintOutOfService: noCluster,
  untaintOutOfService: noCluster,
  keepGpuPodsOff: noCluster,
  liftGpuTaint: async () => undefined,
  unlabel: async () => undefined,
  report: async () => undefined,
  settle: noCluster,
  writersOf: async () => [],
  load: () => noCluster("cluster"),
  servingRequests: async () => [],
  approveServing: ({ name }) => noCluster(name),
  apply: () => noCluster("cluster"),
  version: () => noCluster("cluster"),
  components: async () => [],
  gpuTaints: async () => [],
  draGpus: async () => 0,
  watchGpuTaints: async () => undefined,
  watch: async () => async () => undefined,
  seen: () => undefined,
};

/** Used if no cluster is configured: nothing is known about pods, and there is no Node to save. */
export const noScheduling: Scheduling = {
  watch: async () => async () => undefined,
  seen: () => undefined,
  pod: noCluster,
  tellPod: async () => false,
  missingForRemoval: async () => [],
  selects: () => false,
  saveNode: async () => undefined,
  deleteNode: noCluster,
  setProviderId: noCluster,
  undoAutoscaler: noCluster,
  setSurplus: noCluster,
  restoreNode: noCluster,
};
