import type { ClaimedVolume, Cluster, Replica } from "#adapters/cluster/port.ts";
import type { FakeApi, FakePod } from "./faults.ts";
import { type FakeMachine, isDetaching, isEvictedByTaint } from "./machine.ts";

const isReplica = ({ daemonSet, mirror, ofMachine, owner }: FakePod): boolean =>
  owner !== undefined && !owner.startsWith("Job/") && !daemonSet && !mirror && !ofMachine;

function replicaOf(pod: FakePod, machine?: FakeMachine): Replica {
  const { name, namespace = "default", notReady, owner, since, volumes = [] } = pod;
  const isRunning = machine?.isReady() === true;
  return {
    uid: `${machine?.name}/${namespace}/${name}`,
    name,
    workload: `${namespace}/${owner}`,
    node: machine?.facts.node,
    createdAt: since === undefined ? undefined : Date.parse(since),
    isReady: isRunning && !notReady,
    wasReady: machine !== undefined && !notReady && !pod.terminating,
    isRunning,
    isDeleting: Boolean(pod.evicted || pod.terminating || (machine && isEvictedByTaint(machine, pod))),
    claims: volumes,
  };
}

export const replicasOn = (machine: FakeMachine): Replica[] => machine.pods.filter(isReplica).map((pod) => replicaOf(pod, machine));

/** The fake scheduler gives a replacement the name of the old pod. A pending pod with another name therefore counts as older than any loss. */
const pendingReplicaOf = (pod: FakePod): Replica => ({ ...replicaOf(pod), createdAt: 0, error: "Unschedulable: no Node fits" });

/** The replicas and volumes of the fake cluster. Every volume is ReadWriteOnce, and has a claim with the same name. */
export function createFakeReplicas(
  { api, machines, pendingPods }: { readonly api: FakeApi; readonly machines: readonly FakeMachine[]; pendingPods(): readonly FakePod[] },
  of: (machine: string, operation: string) => FakeMachine,
): Pick<Cluster, "replicaStates" | "desiredReplicas" | "claimedVolumes"> {
  const all = (): Replica[] => [...machines.flatMap(replicasOn), ...pendingPods().map(pendingReplicaOf)];
  return {
    async replicaStates(namespace) {
      of(machines[0]?.name ?? "", "read pods");
      return all().filter(({ workload }) => workload.startsWith(`${namespace}/`));
    },
    async desiredReplicas(workload) {
      of(machines[0]?.name ?? "", "read a controller");
      if (api.hidesOwners || !/\/(Deployment|ReplicaSet|StatefulSet)\//.test(workload)) return undefined;
      return api.desiredReplicas?.[workload] ?? all().filter((pod) => pod.workload === workload && !pod.isDeleting).length;
    },
    async claimedVolumes(): Promise<ClaimedVolume[]> {
      of(machines[0]?.name ?? "", "read attachments");
      const attached = machines.flatMap((machine) =>
        machine.volumes.map((name) => ({ name, node: machine.facts.node, isDetaching: isDetaching(machine, name) })),
      );
      return [...Map.groupBy(attached, ({ name }) => name)].map(([name, attachments]) => ({
        name,
        claim: name,
        isExclusive: true,
        attachments,
      }));
    },
  };
}
