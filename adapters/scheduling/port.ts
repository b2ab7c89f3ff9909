import type { Json, Stop } from "#events";

/** What the cluster's scheduler sees: the pods that wait for a Node, and the room that each Node has. Failures are those of `Cluster`. */
export interface Scheduling {
  /** Watches pods, Nodes and devices. Calls `onChange` soon after `seen` has changed. A renewed lease does not count as a change. */
  watch(onChange: () => void): Promise<Stop>;
  /** What the watch knows. `undefined` before it has read everything, and while the API does not answer. The same object until it changes. */
  seen(): Load | undefined;
  /** Lists Nodes, pods and bound volumes once, without DRA devices. It needs none of the permissions for scaling. */
  list?(signal?: AbortSignal): Promise<Load>;
  /** Reads one pod, `namespace/name`, from the API. Returns a sentence if it does not wait for a Node, and `undefined` if it does not exist. */
  pod(name: string, signal?: AbortSignal): Promise<PendingPod | string | undefined>;
  /**
   * Writes an Event on a pod, `namespace/name`, unless the pod is gone or has the Event with this `id` already. Returns false if the
   * account may not write it.
   */
  tellPod(name: string, event: { id: string; reason: string; message: string }, signal?: AbortSignal): Promise<boolean>;
  /** Whether a device matches a CEL selector. A selector that cannot be evaluated matches no device. */
  selects(selector: string, device: Device): boolean;
  /** Reads what must outlive the machine's Node object: labels, annotations, taints and provider id. `undefined` if there is no Node. */
  saveNode(machine: string, signal?: AbortSignal): Promise<SavedNode | undefined>;
  /** The permissions that Lightsout lacks to drain and delete the machine's Node, each with the manifest that grants it. */
  missingForRemoval(machine: string, signal?: AbortSignal): Promise<readonly { readonly permission: string; readonly manifest: string }[]>;
  /** Deletes the Node if it is still the one that was saved. Idempotent. */
  deleteNode(machine: string, saved: SavedNode, signal?: AbortSignal): Promise<void>;
  /**
   * Creates the Node as it was saved, with its cordon and the cordon's owner. If a kubelet has registered a new Node meanwhile, adds the
   * labels, annotations and taints that it lacks, and cordons it only if no kubelet has reported on it. Removes the taints of cluster-autoscaler, also from a Node that
   * was never deleted. Idempotent.
   */
  restoreNode(machine: string, saved: SavedNode, signal?: AbortSignal): Promise<void>;
  /** Gives the Node a provider id, unless it has one or waits for a cloud controller, which will set one. It can never be changed. */
  setProviderId(machine: string, id: string, signal?: AbortSignal): Promise<void>;
  /** Removes what cluster-autoscaler has set on a Node that it wants deleted. Anybody else's cordon stays. Idempotent, also without a Node. */
  undoAutoscaler(machine: string, what: "cordon" | "cordon and taint", signal?: AbortSignal): Promise<void>;
  /** Sets or removes `surplusTaint`. Idempotent, also without a Node. */
  setSurplus(machine: string, isSurplus: boolean, signal?: AbortSignal): Promise<void>;
}

/** The key of the `PreferNoSchedule` taint that steers new pods away from a machine whose pods all fit on other machines. */
export const surplusTaint = "lightsout.dev/surplus";

/** A Node object without its status, and without what controllers assign anew. */
export type SavedNode = { readonly uid: string; readonly object: Json };

export interface Load {
  /**
   * Pods that the scheduler has found unschedulable, and those that name a Node which is absent or not Ready. Without gated, expendable and
   * nominated pods, those of DaemonSets, and those that wait for something that no machine brings, such as a missing claim.
   */
  readonly pending: readonly PendingPod[];
  /** By the name of the Node. An entry is the same object until it changes, and so is its template. */
  readonly nodes: ReadonlyMap<string, NodeLoad>;
}

export interface NodeLoad {
  readonly template: Template;
  /** What is left of the template's room beside `pods`. */
  readonly free: Room;
  /** The pods that keep it awake: all but finished, expendable and mirror pods, and those of DaemonSets or of the machine itself. */
  readonly pods: readonly BoundPod[];
  /** False also while the Node is short of disk space or process ids, or has a startup taint. */
  readonly ready: boolean;
  readonly cordoned: boolean;
  /** Set by the annotation `cluster-autoscaler.kubernetes.io/scale-down-disabled`. */
  readonly staysAwake?: true;
  /** cluster-autoscaler has tainted it for deletion, and may have cordoned it. */
  readonly isScalingDown?: true;
  /** The Node has `surplusTaint`, which is no part of its template. */
  readonly isSurplus?: true;
}

/** What an empty Node offers. It is remembered while the machine sleeps. */
export type Template = {
  /** The name of the Node. */
  readonly node: string;
  readonly providerId?: string;
  readonly labels: Readonly<Record<string, string>>;
  /** Without those that come and go with the Node's state, such as `node.kubernetes.io/not-ready` and those of cluster-autoscaler. */
  readonly taints: readonly Taint[];
  readonly allocatable: Amounts;
  /** `allocatable` without the share of DaemonSets and mirror pods, and the devices of its ResourceSlices. */
  readonly room: Room;
  /** The pods that come with the Node, such as those of DaemonSets. Absent in templates that earlier releases have stored. */
  readonly daemons?: readonly Neighbour[];
};

/** What other pods notice of a pod. */
export type Neighbour = {
  readonly namespace: string;
  readonly labels: Readonly<Record<string, string>>;
  readonly ports?: readonly HostPort[];
  readonly apart?: readonly PodTerm[];
};

/** By the name of the resource: cores, bytes or pieces. `pods` counts pods. */
export type Amounts = Readonly<Record<string, number>>;
/** `tainted` are further devices, which only a request with tolerations gets. */
export type Room = { readonly amounts: Amounts; readonly devices: readonly Device[]; readonly tainted?: readonly Device[] };
export type Taint = { readonly key: string; readonly value: string; readonly effect: string };

/** A device of a ResourceSlice (dynamic resource allocation). Attributes and capacity are as the API has them. */
export type Device = {
  readonly driver: string;
  readonly name: string;
  readonly attributes: Json;
  readonly capacity: Json;
  readonly taints?: readonly Taint[];
};

export interface Pod {
  /** `namespace/name`. */
  readonly name: string;
  /** `namespace/Kind/name`. The pods of a Deployment or a CronJob name that, and not their ReplicaSet or Job. */
  readonly workload: string;
  readonly shape: Shape;
  readonly labels?: Readonly<Record<string, string>>;
  /** How long it must wait before it wakes a machine, if `cluster-autoscaler.kubernetes.io/pod-scale-up-delay` says so. */
  readonly delayMs?: number;
  /** Absent if it is 0. */
  readonly priority?: number;
}

export interface PendingPod extends Pod {
  /** Its scheduler may hold it back until the other pods of its workload have room too. */
  readonly gang?: true;
  /** What else decides where it runs, and is missing in its shape. Each is a phrase, such as "the constraints of its ResourceClaim". */
  readonly unmodelled?: readonly string[];
}

export interface BoundPod extends Pod {
  /** Why it may not be evicted to let its machine sleep. */
  readonly unmovable?: string;
  /** The pod runs to completion, so it frees its machine by itself. */
  readonly isJob?: true;
  /** Fencing its Node creates no new pod: it has no controller, tolerates the taint, or was replaced already. */
  readonly noSuccessor?: true;
  /** Its shape does not show where a replacement could run: its volumes are ephemeral, or a ResourceClaim is shared or unmodelled. */
  readonly hasComplexClaim?: true;
}

/** What a pod demands of a Node. */
export interface Shape {
  /** A digest of the rest. Pods with the same demands have the same id. */
  readonly id: string;
  /** With `pods: 1`. */
  readonly requests: Amounts;
  /** From its node selector, its required node affinity and its volumes. A Node must meet one term of each list. */
  readonly selectors: readonly (readonly Term[])[];
  readonly tolerations: readonly Toleration[];
  /** From its ResourceClaims. A Node must have the devices for one request of each list. */
  readonly devices: readonly (readonly DeviceRequest[])[];
  /** Two such pods cannot share a Node, because of a host port or a required anti-affinity to each other. */
  readonly onePerNode?: true;
  readonly ports?: readonly HostPort[];
  /** Its required affinity to pods. One pod must match all terms. */
  readonly near?: readonly PodTerm[];
  /** Its required anti-affinity to pods. */
  readonly apart?: readonly PodTerm[];
  /** Its topology spread constraints with `DoNotSchedule`. */
  readonly spread?: readonly Spread[];
  /** The claims that it shares with other waiting pods, and that tie all of them to the Node of the first. */
  readonly together?: readonly string[];
  readonly stocks?: readonly Stock[];
  /** The id that it has without what follows from free volumes, capacities and devices. It stays while those come and go. */
  readonly basis?: string;
}

/** `port` is such as `8000/TCP`. An empty `ip` stands for all addresses. */
export type HostPort = { readonly port: string; readonly ip: string };

/** The pods that meet all of `labels`, on the Nodes that have the same value of the label `topologyKey`. Without `namespaces`, in all. */
export type PodTerm = { readonly labels: Term; readonly namespaces?: readonly string[]; readonly topologyKey: string };

/** Only Nodes that meet `selectors` count, and with `honorsTaints` only those whose taints the pod tolerates. */
export type Spread = PodTerm & {
  readonly maxSkew: number;
  readonly minDomains: number;
  readonly selectors: Shape["selectors"];
  readonly honorsTaints: boolean;
};

/**
 * Things that waiting pods use up, and that are not part of a Node, such as free volumes. `free` counts them by the value of the Node's
 * label `topologyKey`. If that is empty, `free[""]` counts those of the cluster.
 */
export type Stock = { readonly name: string; readonly needs: number; readonly topologyKey: string; readonly free: Amounts };

/** A Node must meet all requirements of a term. The key `metadata.name` stands for its name. No Node meets an empty term. */
export type Term = readonly { readonly key: string; readonly operator: string; readonly values: readonly string[] }[];
/** An empty key or effect matches every one. Without a value, it matches every value. */
export type Toleration = { readonly key: string; readonly value?: string; readonly effect: string };
/** `selectors` are those of the DeviceClass and of the request. */
export type DeviceRequest = {
  readonly deviceClass: string;
  readonly selectors: readonly string[];
  readonly count: number | "all";
  readonly tolerations?: readonly Toleration[];
  /** Set if several waiting pods share the claim. They get its devices once. */
  readonly claim?: string;
};
