import type { Claim, GpuSign, LedgerEntry, Permit } from "#events";
import type { ClusterChecks } from "../checks/port.ts";
import type { Load } from "../scheduling/port.ts";
import type { DrainApprovals, DrainReport, DrainRequest, PodPreview } from "./drain.ts";
import type { OwnedPod, PlacedPod, PodIdentity, PodView } from "./pods.ts";

export * from "./drain.ts";
export * from "./pods.ts";

/**
 * The cluster that the machines belong to. Machines are named as in the inventory; the adapter maps them to Node names. Failures are
 * `DeviceError`s: `LO_CLUSTER_UNREACHABLE` when the API gave no answer or is busy (which says nothing about a node), `LO_CLUSTER_REFUSED` when it
 * refused the request.
 */
export interface Cluster {
  /** Set if no cluster is configured. No machine ever has a Node then. */
  readonly absent?: true;
  /** Absent if this cluster cannot run the `checks:` of a pool. They fail then. */
  readonly checks?: ClusterChecks;
  /** Reads the machine's Node from the API; `undefined` when there is no such Node. */
  node(machine: string, signal?: AbortSignal): Promise<NodeView | undefined>;
  /** All Nodes, including those that belong to no inventory machine. */
  nodes(signal?: AbortSignal): Promise<NodeView[]>;
  /**
   * Makes the Node unschedulable and marks the cordon as ours. If a person or an unrelated run has cordoned it, changes nothing and returns
   * `theirs`. The cordon of an early eviction is taken over.
   */
  cordon(machine: string, by: Owner, signal?: AbortSignal): Promise<"ours" | "theirs">;
  /** Removes our own cordon. Any other cordon stays (`theirs`). A Node that no longer exists counts as uncordoned. */
  uncordon(machine: string, by: Owner, signal?: AbortSignal): Promise<"ours" | "theirs">;
  /**
   * Evicts pods through the eviction API until the Node is empty or the deadline has passed. Reports the remaining pods with the reason,
   * and never deletes them by force.
   */
  drain(machine: string, options: DrainRequest, signal?: AbortSignal): Promise<DrainReport>;
  /** What a drain would do now with each pod that it cares about. Evictions are only dry runs. Throws if the API does not decide one. */
  previewDrain(machine: string, signal?: AbortSignal, approved?: DrainApprovals): Promise<readonly PodPreview[]>;
  /** Pods bound to the Node now, DaemonSet and mirror pods marked. */
  pods(machine: string, signal?: AbortSignal): Promise<PodView[]>;
  /** The pet pods of every machine that has any. It lists all pods of the cluster, so call it rarely. */
  pets(signal?: AbortSignal): Promise<ReadonlyMap<string, readonly PodView[]>>;
  /** The pods of every machine that a drain would evict or ask about. It lists all pods, Nodes and volumes, so call it rarely. */
  podsByMachine(signal?: AbortSignal): Promise<ReadonlyMap<string, readonly PlacedPod[]>>;
  /** Like `pods`, with what controls each pod. It reads no persistent volumes, so `irreplaceable` is not set for a local one. */
  podsWithOwners(machine: string, signal?: AbortSignal): Promise<OwnedPod[]>;
  /** The permissions that `podsWithOwners` lacks, such as `get replicasets.apps`. */
  missingForOwners(signal?: AbortSignal): Promise<string[]>;
  /** The DaemonSet pods on the Node that are in the phase Failed, and are not being deleted. */
  failedDaemonPods(machine: string, signal?: AbortSignal): Promise<PodIdentity[]>;
  /** Asks the eviction API once, and does not wait for the pod to end. Returns why the pod stays, if it does. Safe to repeat. */
  evict(machine: string, pod: PodIdentity, signal?: AbortSignal): Promise<string | undefined>;
  /**
   * The current number of pods of each workload. Workloads are named as in an incident: `namespace/Kind/name`. Finished pods and pods that
   * are being deleted do not count. With `readyWithout`, only Ready pods on other machines than this one count.
   */
  replicas(
    workloads: readonly string[],
    signal?: AbortSignal,
    only?: { readonly readyWithout: string },
  ): Promise<ReadonlyMap<string, number>>;
  /** The number of machines that each workload needs. Unscheduled pods count as if they were packed like the workload's other pods. */
  workloadSizes(workloads: readonly string[], signal?: AbortSignal): Promise<ReadonlyMap<string, number>>;
  /** The replicas in a namespace. */
  replicaStates(namespace: string, signal?: AbortSignal): Promise<readonly Replica[]>;
  /**
   * How many pods the controller of `Replica.workload` wants; 0 if it was deleted. `undefined` for a custom resource, and without the
   * permission to read the controller.
   */
  desiredReplicas(workload: string, signal?: AbortSignal): Promise<number | undefined>;
  /** A machine's pods and the replicas among them, from one request. Like `podsWithOwners`, it reads no persistent volumes. */
  podsAndReplicas(machine: string, signal?: AbortSignal): Promise<PodsAndReplicas>;
  /** The PersistentVolumes that are bound to a claim. */
  claimedVolumes(signal?: AbortSignal): Promise<readonly ClaimedVolume[]>;
  /** Names of the volumes still attached to the Node (VolumeAttachments). */
  attachments(machine: string, signal?: AbortSignal, options?: AttachmentFilter): Promise<string[]>;
  /** Whether ceph-csi would blocklist the Node if the out-of-service taint detached its volumes now. */
  isFencedByCeph(machine: string, signal?: AbortSignal): Promise<boolean>;
  /**
   * Sets `node.kubernetes.io/out-of-service=nodeshutdown:NoExecute`. `proof` is called immediately before the write and must throw if the
   * machine is not proven off. Needs a permit, because the taint force-detaches storage.
   */
  taintOutOfService(machine: string, permit: Permit, proof: () => Promise<void>): Promise<"set" | "already">;
  /**
   * Removes the terminating pods of a Node that has this taint, without waiting for its kubelet or for pod GC. `proof` is called after the
   * pods were listed, and must throw if the machine is not proven off. Idempotent.
   */
  removeTerminatingPods(machine: string, proof: () => Promise<void>, signal?: AbortSignal): Promise<PodRemoval>;
  /** Removes the taint. Idempotent. */
  untaintOutOfService(machine: string, signal?: AbortSignal): Promise<void>;
  /**
   * Sets the label `noGpuPods`. The policy in `deploy/kubernetes/gpu-pods.yaml` makes new GPU pods avoid it. A cluster without that policy
   * also gets a taint with this key, which keeps all new pods off. Running pods stay. `gate` is awaited immediately before the write.
   */
  keepGpuPodsOff(machine: string, gate: () => Promise<void>, signal?: AbortSignal): Promise<void>;
  /** Removes the taint of `keepGpuPodsOff`, and leaves its label. Idempotent. */
  liftGpuTaint(machine: string, signal?: AbortSignal): Promise<void>;
  /** Removes the label and the taints with this key. Idempotent, also without a Node. */
  unlabel(machine: string, key: string, signal?: AbortSignal): Promise<void>;
  /** Writes an Event on the Node, for `kubectl describe node`. Best effort. */
  report(machine: string, event: { reason: string; message: string; type: "Normal" | "Warning" }, signal?: AbortSignal): Promise<void>;
  /**
   * Sets these labels and taints on the machine's Node and leaves all others alone. Idempotent. Returns what it changed, such as `label
   * gpu=a100` or `taint dedicated=gpu:NoSchedule`.
   */
  settle(machine: string, settings: NodeSettings, signal?: AbortSignal): Promise<readonly string[]>;
  /** Who else writes the labels or the taints of the machine's Node, by the names of the field managers. */
  writersOf(machine: string, what: "labels" | "taints", signal?: AbortSignal): Promise<readonly string[]>;
  /** Reads once what each Node offers and runs, with all its taints. Without volumes and DRA devices. */
  load(signal?: AbortSignal): Promise<Load>;
  /** Undecided requests for kubelet serving certificates, from any requester. */
  servingRequests(signal?: AbortSignal): Promise<readonly ServingRequest[]>;
  /** Approves exactly this request (with unchanged uid and content); `gone` when it was decided or replaced in the meantime. */
  approveServing(request: ServingRequest, permit: Permit): Promise<"approved" | "gone">;
  /** Applies manifests server-side as field manager `lightsout`. Returns the applied objects, such as `DaemonSet kube-system/cilium`. */
  apply(manifests: string, signal?: AbortSignal): Promise<readonly string[]>;
  /** The API server's version, such as `v1.36.3`. */
  version(signal?: AbortSignal): Promise<string>;
  /**
   * How many milliseconds this host's clock is at least ahead of the API server's; negative if it is behind. `not-yet-valid` and `expired`
   * say that the server's certificate is invalid by this host's clock. `undefined` if the server reports no time.
   */
  clockOffset?(signal?: AbortSignal): Promise<number | "not-yet-valid" | "expired" | undefined>;
  /** The Services with addresses outside the cluster's own network; `undefined` without the permission to list them. */
  services(signal?: AbortSignal): Promise<readonly ServiceView[] | undefined>;
  /** Why Lightsout may not use the API; `undefined` if it may. Rejects if the API does not answer. */
  checkAccess(signal?: AbortSignal): Promise<AccessFailure | undefined>;
  /** The control-plane parts that run on the machine (static pods, kube-proxy and the kubelet), with the version of each. */
  components(machine: string, signal?: AbortSignal): Promise<readonly ComponentView[]>;
  /**
   * Watches Nodes and their leases. Survives resets, 410 and 5xx. `onChange` gets the whole picture soon after a change, and within a second
   * after a lease was renewed. When the API cannot be read, it gets `reachable: false`; `nodes` is then the last known state and may be out
   * of date.
   */
  watch(onChange: (picture: Picture) => void): Promise<() => Promise<void>>;
  /** The faults that the DRA driver has marked on the machine's GPUs. Throws if the cluster has no DRA. */
  gpuTaints(machine: string, signal?: AbortSignal): Promise<readonly GpuReport[]>;
  /** How many cards the DRA driver offers on the machine, whole or in parts. 0 if the cluster has no DRA, or we may not read it. */
  draGpus(machine: string, signal?: AbortSignal): Promise<number>;
  /** Calls `onChange` with each machine whose `gpuTaints` change. Resolves when `signal` has ended it, and never rejects. */
  watchGpuTaints(onChange: (machine: string) => void, signal: AbortSignal): Promise<void>;
  /** The last picture that a watch reported, if any. It is used for display and for checks of the whole fleet. */
  seen(): Picture | undefined;
  /** The Nodes of that picture, kept up to date from its changes. `undefined` while no watch reaches the API. */
  index?(): NodeIndex | undefined;
}

/** Leaves out the volumes of pods that stay on their Node. */
export interface AttachmentFilter {
  /** Those that only DaemonSets use. */
  readonly exceptDaemonSets?: boolean;
  /** Those of pods that tolerate the out-of-service taint without a time limit. */
  readonly exceptTolerating?: boolean;
  /** Also leaves out the volumes that Kubernetes has begun to detach. */
  readonly exceptDetaching?: boolean;
}

/** A pod that its controller keeps running on any Node. Pods of Jobs, pods of one machine and expendable pods are not replicas. */
export interface Replica {
  readonly uid: string;
  readonly name: string;
  /** `namespace/Kind/name`. */
  readonly workload: string;
  readonly node?: string | undefined;
  /** Both in milliseconds since the epoch, by the cluster's clocks. `readyAt` is the last change of `isReady`. */
  readonly createdAt?: number | undefined;
  readonly readyAt?: number | undefined;
  readonly isReady: boolean;
  /** Its kubelet last reported ready containers. This stays true when its Node goes silent. */
  readonly wasReady: boolean;
  /** At least one container or init container is running. */
  readonly isRunning: boolean;
  readonly isDeleting: boolean;
  /** Its `restartPolicy` lets it finish, as a step of a workflow does. Its controller may then never replace it. */
  readonly mayFinish?: true;
  /** Why it cannot be scheduled, or why a container fails. */
  readonly error?: string | undefined;
  /** Its PersistentVolumeClaims, as `namespace/name`. */
  readonly claims: readonly string[];
}

export type PodsAndReplicas = { readonly pods: readonly PodView[]; readonly replicas: readonly Replica[] };

export interface ClaimedVolume {
  readonly name: string;
  readonly claim: string;
  /** Only one Node may use it at a time. */
  readonly isExclusive: boolean;
  readonly attachments: readonly { readonly node: string; readonly isDetaching: boolean; readonly error?: string | undefined }[];
}

/** Pods are named `namespace/name`. Those in `left` wait for pod GC. */
export type PodRemoval = {
  readonly removed: readonly string[];
  readonly left: readonly { readonly pod: string; readonly why: string }[];
};

/** The labels and taints that a Node must have. */
export interface NodeSettings {
  readonly labels: Readonly<Record<string, string>>;
  /** Key to `value:Effect`. */
  readonly taints: Readonly<Record<string, string>>;
}

/** A parsed CertificateSigningRequest for the signer `kubernetes.io/kubelet-serving`. Nothing in it is verified. */
export interface ServingRequest {
  readonly name: string;
  readonly uid: string;
  readonly resourceVersion: string;
  readonly username: string;
  readonly groups: readonly string[];
  readonly usages: readonly string[];
  /** The PKCS#10 request inside; `undefined` if it cannot be read. */
  readonly csr:
    | {
        readonly commonName: string;
        readonly organizations: readonly string[];
        readonly dnsNames: readonly string[];
        readonly addresses: readonly string[];
        /** SANs of other kinds, such as e-mail and URI. */
        readonly others: number;
      }
    | undefined;
}

export interface ComponentView {
  readonly component: "kube-apiserver" | "kube-controller-manager" | "kube-scheduler" | "kube-proxy" | "kubelet";
  /** With `v`, from the image's tag or as the kubelet reports it. */
  readonly version: string;
  readonly ready: boolean;
}

/** The run that owns a mark in the cluster: written to `lightsout.dev/cordoned-by` as `<site>/<run>`. */
export interface Owner {
  readonly run: string;
  /** Earlier runs whose obligations this run took over. */
  readonly inherited: readonly string[];
  /** Awaited immediately before the write. Throws if the write is no longer allowed. */
  readonly gate?: () => Promise<void> | void;
}

export interface Picture {
  readonly reachable: boolean;
  readonly nodes: readonly NodeView[];
  /** Those of `nodes` that may differ from the last picture. */
  readonly changed: readonly NodeView[];
}

/** The kubeconfig is rejected or unusable, or its user lacks permissions. */
export interface AccessFailure {
  readonly cause: "kubeconfig" | "rbac";
  readonly why: string;
  readonly blocksRecovery: boolean;
}

/** Lets a reader find what is wrong without reading every Node. It changes in place with each picture. */
export interface NodeIndex {
  readonly byMachine: ReadonlyMap<string, NodeView>;
  /** The machines whose Node is not Ready, is cordoned, or has been deleted since the watch began. */
  readonly notServing: ReadonlySet<string>;
}

export const takesNewPods = (node: NodeView | undefined): boolean => node?.ready === "true" && !node.unschedulable;

export interface NodeView {
  readonly name: string;
  /** The inventory machine of this Node, if any. */
  readonly machine?: string;
  readonly uid: string;
  /** When the Node object was created, by the API server's clock. */
  readonly createdAt?: string;
  /** `status.nodeInfo.systemUUID`, lower case. */
  readonly systemUUID: string;
  /** `status.nodeInfo.bootID`: changes with every boot. */
  readonly bootID: string;
  /** `status.nodeInfo.machineID`: changes with every installation. */
  readonly machineID?: string;
  readonly osImage: string;
  readonly kubeletVersion: string;
  /** The Ready condition; `missing` when the Node has none yet. */
  readonly ready: "true" | "false" | "unknown" | "missing";
  readonly readyReason?: string;
  /** The message of a Ready condition that is False, such as `container runtime is down`. */
  readonly readyMessage?: string;
  /** Its other conditions that are True, such as `DiskPressure`, without those in `gpuReports`. */
  readonly conditions?: readonly NodeCondition[];
  /** When the Ready condition last changed, by the API server's clock. All workers see the same value. */
  readonly readySince?: string;
  readonly controlPlane: boolean;
  readonly unschedulable: boolean;
  /** `<site>/<run>` when we cordoned it. */
  readonly cordonedBy?: string;
  /** The keys of its annotations that show the work of kured or Talos. */
  readonly workMarks?: readonly string[];
  readonly outOfService: boolean;
  /** `lightsout.dev/hold=<reason>` and `lightsout.dev/hold-until`, as a person set them: Lightsout must leave this machine alone. */
  readonly hold?: { readonly reason: string; readonly until?: string };
  readonly taints: readonly string[];
  readonly labels: Readonly<Record<string, string>>;
  /** What device plugins offer. A GPU that is shared in time, or divided by MIG, counts as many. */
  readonly gpus: { readonly allocatable: number; readonly capacity: number };
  /** `status.capacity.memory`, in bytes. */
  readonly memory?: number;
  /** `status.capacity.cpu`. */
  readonly cores?: number;
  /** Its allocatable extended resources, without those in `gpus`. Absent if it has none. */
  readonly resources?: Readonly<Record<string, number>>;
  /** The faults that NVSentinel reports in its conditions. */
  readonly gpuReports?: readonly GpuReport[];
  /** `renewTime` of the Node's lease in kube-node-lease. The node's clock wrote it, so only check whether it changes. */
  readonly leaseRenewed?: string;
  readonly leaseSeconds?: number;
  readonly addresses: readonly string[];
}

/** The annotations with which other programs mark their work on a Node. */
export const workAnnotations = { kured: "weave.works/kured-reboot-in-progress", talos: "talos.dev/cordoned" } as const;

/** A condition of a Node, from its kubelet or from a program such as node-problem-detector. */
export interface NodeCondition {
  readonly type: string;
  readonly reason?: string;
  readonly message?: string;
  /** When it became True, by the clock of its writer. */
  readonly since?: string;
}

/** A fault of a GPU as a program in the cluster reports it. */
export interface GpuReport extends Pick<GpuSign, "kind" | "code" | "asks" | "text"> {
  /** The same for as long as this report lasts. */
  readonly key: string;
  /** A uuid or a PCI address. */
  readonly gpu?: string;
  /** When it was last written, by the clock of its writer. */
  readonly written?: string;
}

/** The kubeconfig with which Lightsout and people reach the cluster. */
export interface Kubeconfig {
  /** The configured file. Throws `LO_NOT_CONFIGURED` if there is none. */
  where(): string;
  /** Whether a file is configured and does not exist, as before the cluster is created. */
  isMissing(): boolean;
  /**
   * Replaces the file atomically; only its owner can read it. The old content is saved in a file next to it. Idempotent. Returns the file's
   * path. The text is a secret.
   */
  keep(text: string): Promise<string>;
}

/** Whether its kubelet has announced that the machine shuts down or restarts. It says so only among the errors in this message. */
export const isShuttingDown = ({ readyMessage, readyReason }: NodeView): boolean =>
  (readyMessage ?? readyReason)?.includes("node is shutting down") === true;

/** The run of this site that cordoned the Node; `undefined` if the Node is not cordoned or somebody else cordoned it. */
export function cordonedByUs({ cordonedBy, unschedulable }: NodeView, site: string): string | undefined {
  return unschedulable && cordonedBy?.startsWith(`${site}/`) ? cordonedBy.slice(site.length + 1) : undefined;
}

/** The owner of an early eviction's cordon. It is no run, because the cordon lasts until the machine is back or a run takes it over. */
export const earlyEviction: Owner = { run: "evict-early", inherited: [] };

export const hasEvictionCordon = (node: NodeView, site: string): boolean => cordonedByUs(node, site) === earlyEviction.run;

/**
 * Whether nobody will remove or report a cordon of ours: no run holds the machine, the machine is not meant to be off, and the ledger does
 * not list the cordon.
 */
export const isForgotten = ({ left, want }: LedgerEntry, holder: Claim | undefined): boolean =>
  !holder && want !== "off" && !left?.obligations.some(({ kind }) => kind === "cordon");

/** The key of the label, and of the taint, that keep new GPU pods off a Node. */
export const noGpuPods = "lightsout.dev/no-gpu-pods";

/** Whether new GPU pods are kept off the Node. */
export const keepsGpuPodsOff = (node: Pick<NodeView, "labels"> | undefined): boolean => node?.labels[noGpuPods] !== undefined;

/** The value with which Lightsout sets that label. With any other value it is a person's, and stays. */
export const gpuFaultValue = "gpu-fault";

export const keepsGpuPodsOffForUs = (node: Pick<NodeView, "labels"> | undefined): boolean => node?.labels[noGpuPods] === gpuFaultValue;

/** Whether a taint does that, because the cluster lacks the policy. It keeps other new pods off too. */
export const keepsAllPodsOff = (node: Pick<NodeView, "taints"> | undefined): boolean =>
  node?.taints.some((taint) => taint.startsWith(noGpuPods)) === true;

/** Whether this extended resource is among a Node's `gpus`. NVIDIA's plugin uses separate names for shared GPUs and for MIG. */
export const countsGpus = (name: string): boolean =>
  /^(nvidia\.com\/(gpu|gpu\.shared|mig-.+)|amd\.com\/gpu|gpu\.intel\.com\/(i915|xe))$/.test(name);

/** Whether a pod that asks for this extended resource asks for a GPU, or a part of one. The policy uses the same pattern. */
export const isGpuResource = (name: string): boolean =>
  /^(nvidia\.com\/|amd\.com\/gpu|gpu\.intel\.com\/|deviceclass\.resource\.kubernetes\.io\/gpu\.)/.test(name);

/** The keys of taints that a Node has from its start until an agent on it, or a controller, is ready. */
const startupKeys =
  /\/agent-not-ready$|^(node\.cloudprovider\.kubernetes\.io\/uninitialized|node\.cluster\.x-k8s\.io\/uninitialized|node\.kubernetes\.io\/(not-ready|network-unavailable)|karpenter\.sh\/unregistered|cni\.istio\.io\/not-ready)$|^((startup|ignore)-taint\.cluster-autoscaler\.kubernetes\.io|readiness\.k8s\.io)\//;

export const isStartupTaint = (key: string): boolean => startupKeys.test(key);

/** A Service with the addresses of its load balancer and its external IPs. */
export interface ServiceView {
  readonly name: string;
  readonly namespace: string;
  readonly addresses: readonly string[];
}
