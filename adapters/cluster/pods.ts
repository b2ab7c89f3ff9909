// The pods of the cluster port. Import these names from port.ts.
import type { Incident } from "#events";

export interface PodView {
  readonly name: string;
  readonly namespace: string;
  readonly owner?: string;
  readonly daemonSet: boolean;
  readonly mirror: boolean;
  /** Only for the pod of a DaemonSet: whether it is Ready, and when its newest running container started, by its kubelet's clock. */
  readonly ready?: true;
  readonly started?: string;
  /** Only for the pod of a DaemonSet that is not Ready: its kubelet last reported ready containers, as on a Node that has gone silent. */
  readonly wasReady?: true;
  /** Only for the pod of a DaemonSet: it uses a PersistentVolumeClaim. */
  readonly hasClaims?: true;
  readonly phase: string;
  /** It is marked for deletion. Its phase may be Succeeded or Failed already, but a StatefulSet replaces it only when it is gone. */
  readonly deleting?: true;
  /** When its kubelet accepted it, or else when it was created; ISO 8601. */
  readonly since?: string;
  /** Its priority is below -10, so it keeps no machine awake. */
  readonly expendable?: true;
  /** Why the pod cannot be replaced elsewhere: no controller, data on this machine, or labelled/annotated `lightsout.dev/pet=true`. */
  readonly irreplaceable?: "unmanaged" | "local-volume" | "pet";
  /** It is annotated `cluster-autoscaler.kubernetes.io/safe-to-evict: "false"` and is not being deleted, so a drain keeps it. */
  readonly notSafeToEvict?: true;
  /** It only serves its own machine, as Longhorn's instance manager does. It keeps no machine awake, but a drain evicts it. */
  readonly ofMachine?: true;
  /** Its `restartPolicy` lets it finish, as that of a Job or of a step of a workflow does. */
  readonly mayFinish?: true;
  /** It has a local generic ephemeral volume, which an eviction deletes. */
  readonly losesVolume?: true;
  /** It has a hostPath that is not marked as safe to lose. An eviction deletes nothing there, but a wipe does. */
  readonly hostPath?: true;
  /** Why the pod could take its machine down: it uses GPUs, has access to the host, or is bound to this machine by name. */
  readonly risk?: "gpu" | "privileged" | "pinned";
  /** A container that uses a GPU has failed, and has not been ready since. */
  readonly gpuCrashed?: true;
  readonly toleratesOutOfService: boolean;
}

/** A pod that was compared with the other Nodes. */
export interface PlacedPod extends PodView {
  /** No other Node can replace it, because of its selector, affinity or volumes, or because it is a storage daemon or `ofMachine`. */
  readonly isPinned: boolean;
}

/** One pod, and no later one with the same name. */
export type PodIdentity = { readonly namespace: string; readonly name: string; readonly uid: string };

/** A pod with the facts that show whether two instances of it may run at once. */
export interface OwnedPod extends PodView, PodIdentity {
  /** It has a volume claim, a host path, or any other volume that is neither scratch space nor filled from the API or an image. */
  readonly hasStorage: boolean;
  /** `replicas`: a ReplicaSet of its own, or of a Deployment with rolling updates. `recreate`: a Deployment with that strategy. */
  readonly controller: "replicas" | "recreate" | "unreadable" | "other";
  /** A setting that forbids an early replacement: a toleration above five minutes, a fixed IP or MAC address, or `maxSurge: 0`. */
  readonly staysFor?: "toleration" | "fixed-address" | "no-surge";
  /** Its replacement could run only on the same Node, which it names. */
  readonly hasOneNode?: true;
  /** All its claims are generic ephemeral volumes, which a replacement does not inherit. */
  readonly getsNewVolumes?: true;
  /** It has storage, but none that a replacement waits for: only host paths, inline NFS or CSI volumes, and generic ephemeral volumes. */
  readonly holdsNoVolume?: true;
  /** How its Job treats the loss of this machine. Absent if it has no Job, or the Job cannot be read. */
  readonly job?: {
    /** The pod is not replaced while it terminates. */
    readonly waitsForEnd: boolean;
    /** Absent if the Job's owner decides. */
    readonly retries?: boolean;
  };
}

/** Whether a pod has ended and only stays as a record, such as that of a Job. Nothing waits for it, and it needs nothing of its machine. */
export const hasEnded = ({ deleting, phase }: PodView): boolean => !deleting && (phase === "Succeeded" || phase === "Failed");

/** `namespace/name`. */
export const podName = ({ name, namespace }: Pick<PodView, "name" | "namespace">): string => `${namespace}/${name}`;

/** Whether a drain evicts the pod or asks about it. */
export const holdsDrain = (pod: PodView): boolean => !pod.daemonSet && !pod.mirror && !hasEnded(pod);

/** Whether the pod runs to completion, and would lose its work in a drain. */
export const isRunningJob = (pod: PodView): boolean => pod.mayFinish === true && holdsDrain(pod) && !pod.deleting && !pod.ofMachine;

/** The workload of a pod, as `namespace/Kind/name`. A pod without an owner is its own workload, `namespace/name`. */
export const workloadOf = ({ name, namespace, owner }: Pick<PodView, "name" | "namespace" | "owner">): string =>
  `${namespace}/${owner ?? name}`;

/** A workload's name without its generated suffix. Each release of a Deployment and each run of a CronJob gives its pods a new owner. */
export const stableWorkload = (name: string): string =>
  name.replace(/\/ReplicaSet\/(.+)-[b-df-hj-np-tv-xz24-9]{6,10}$/, "/Deployment/$1").replace(/\/Job\/(.+)-[2-4]\d{7}$/, "/CronJob/$1");

/** The workloads on a machine when it was lost, without the pods that belong to the machine, and which of them could have taken the machine down. */
export function workloadsOn(pods: readonly PodView[]): Required<Pick<Incident, "workloads" | "suspects">> {
  const own = pods.filter((pod) => !pod.daemonSet && !pod.mirror && !pod.ofMachine);
  const names = (some: readonly PodView[]) => [...new Set(some.map(workloadOf))];
  return { workloads: names(own), suspects: names(own.filter(({ risk }) => risk !== undefined)) };
}

/** A pod that arrived this shortly before its machine was lost may be the cause. */
export const newcomerMs = 10 * 60_000;

/**
 * The workloads with a pod that arrived shortly before the machine was lost. Nothing if the age of a pod is unknown.
 *
 * @param lostAt milliseconds since the epoch, best by the cluster's clock
 */
export function newcomersOn(pods: readonly PodView[], lostAt: number): Pick<Incident, "newcomers"> {
  const ageOf = ({ since = "" }: PodView) => lostAt - Date.parse(since);
  if (pods.length === 0 || pods.some((pod) => Number.isNaN(ageOf(pod)))) return {};
  return { newcomers: workloadsOn(pods.filter((pod) => ageOf(pod) < newcomerMs)).workloads };
}

/** The pets among these pods, as sorted `namespace/name`. */
export const petsAmong = (pods: readonly PodView[]): string[] =>
  pods.flatMap((pod) => (pod.irreplaceable === "pet" ? podName(pod) : [])).toSorted();
