import { randomBytes, randomUUID } from "node:crypto";
import type { Clock } from "#events";
import { kubeTime } from "./kube-node.ts";
import type { KubeNodes } from "./kube-nodes.ts";
import { OUT_OF_SERVICE, type SimNode, type SimPod, type Toleration, tolerates } from "./kube-objects.ts";
import { pending, schedulePods } from "./kube-scheduler.ts";
import type { KubeStore } from "./kube-store.ts";
import { createKubeVolumes } from "./kube-volumes.ts";

export interface PodSpec {
  readonly name: string;
  /** @default "default" */
  readonly namespace?: string;
  /** Absent: pending until a node takes it. */
  readonly node?: string;
  /** `"none"` is a bare pod, `"mirror"` a static pod of the kubelet. @default "ReplicaSet" */
  readonly owner?: "ReplicaSet" | "StatefulSet" | "DaemonSet" | "Job" | "InstanceManager" | "mirror" | "none";
  readonly labels?: Record<string, string>;
  readonly annotations?: Record<string, string>;
  readonly tolerations?: Toleration[];
  readonly nodeSelector?: Record<string, string>;
  /** Of its one container, such as `{ "nvidia.com/gpu": "1" }`. */
  readonly requests?: Record<string, string>;
  /** As in `spec.volumes`. */
  readonly volumes?: Record<string, unknown>[];
  /** @default "Running" */
  readonly phase?: string;
  /** An admission webhook denies its eviction. */
  readonly unevictable?: boolean;
  /** Its containers never end. */
  readonly sticky?: boolean;
  /** From the end of its containers until its kubelet has unmounted its volumes and deletes it. @default 1000 */
  readonly unmountMs?: number;
  /** They keep the object after its kubelet has deleted it. */
  readonly finalizers?: string[];
}

/** Scheduler, ReplicaSet, StatefulSet and DaemonSet controllers, taint eviction, PodGC and attach/detach, as far as a lost node needs them. */
export interface KubePods {
  add(spec: PodSpec): SimPod;
  /** Marks it for deletion; a pod on a dead node stays so until PodGC. */
  terminate(pod: SimPod, graceSeconds?: number): SimPod;
  isUnevictable(pod: SimPod): boolean;
  tick(): void;
}

const STOP_MS = 1000;
const UNMOUNT_MS = 1000;
const START_MS = 2000;
/** The default tolerationSeconds for unreachable nodes. */
const EVICT_MS = 300_000;
/** PodGC deletes the pods of a deleted Node after this time. */
const ORPHAN_MS = 40_000;

/** @param gcMs from the out-of-service taint until PodGC acts */
export function createKubePods(options: { store: KubeStore; clock: Clock; nodes: KubeNodes; gcMs: number }): KubePods {
  const { store, clock, nodes, gcMs } = options;
  const volumes = createKubeVolumes(options);
  const unevictable = new Set<string>();
  const sticky = new Set<string>();
  const unmountMs = new Map<string, number>();
  const since = new Map<string, number>();
  const missing = new Map<string, SimPod>();
  const keyOf = (pod: SimPod) => `${pod.metadata.namespace}/${pod.metadata.name}`;
  const pods = () => store.list("pods") as SimPod[];
  const age = (what: string) => {
    const start = since.get(what) ?? clock.mono();
    since.set(what, start);
    return clock.mono() - start;
  };

  const remove = (pod: SimPod) => {
    if (pod.metadata.finalizers?.length) {
      const { deletionTimestamp = kubeTime(clock) } = pod.metadata;
      store.put("pods", { ...pod, metadata: { ...pod.metadata, deletionTimestamp, deletionGracePeriodSeconds: 0 } } as SimPod);
      return;
    }
    store.remove("pods", pod.metadata.name, pod.metadata.namespace);
    volumes.release(pod);
    since.delete(`stop ${pod.metadata.uid}`);
    const owner = pod.metadata.ownerReferences?.[0]?.kind;
    if (owner === "StatefulSet" || owner === "DaemonSet") missing.set(keyOf(pod), pod);
  };
  const replace = (pod: SimPod, name: string, node?: string) => {
    const { nodeName: _, ...spec } = pod.spec;
    const { deletionTimestamp: _at, deletionGracePeriodSeconds: _grace, resourceVersion: _version, ...metadata } = pod.metadata;
    store.put("pods", {
      ...pod,
      metadata: { ...metadata, name, uid: randomUUID() },
      spec: node ? { ...spec, nodeName: node } : spec,
      status: node === undefined ? { phase: "Pending" } : pending(clock),
    } as SimPod);
  };
  const terminate = (pod: SimPod, graceSeconds = pod.spec.terminationGracePeriodSeconds ?? 30): SimPod => {
    if (graceSeconds === 0) {
      remove(pod);
      return pod;
    }
    if (pod.metadata.deletionTimestamp) return pod;
    const metadata = { ...pod.metadata, deletionTimestamp: kubeTime(clock), deletionGracePeriodSeconds: graceSeconds };
    const marked = store.put("pods", { ...pod, metadata } as SimPod) as SimPod;
    if (pod.metadata.ownerReferences?.[0]?.kind === "ReplicaSet") {
      replace(pod, pod.metadata.name.replace(/(-r[0-9a-f]{6})?$/, `-r${randomBytes(3).toString("hex")}`));
    }
    return marked;
  };

  const schedule = () => {
    for (const [key, pod] of missing) {
      const node = pod.spec.nodeName ?? "";
      const daemon = pod.metadata.ownerReferences?.[0]?.kind === "DaemonSet";
      if (daemon && (!nodes.ready(node) || isOut(store.get("nodes", node) as SimNode | undefined))) continue;
      missing.delete(key);
      replace(pod, pod.metadata.name, daemon ? node : undefined);
    }
    schedulePods(store, clock);
  };
  const live = (pod: SimPod) => {
    const node = pod.spec.nodeName;
    if (!node) return;
    // The node controller changes only the condition Ready, and the kubelet restores it when it returns.
    const isReady = nodes.ready(node);
    if (holds(pod, "ContainersReady") && holds(pod, "Ready") !== isReady && store.get("nodes", node))
      store.put("pods", withCondition(pod, "Ready", isReady, clock));
    if (!nodes.kubeletUp(node)) return;
    if (pod.metadata.deletionTimestamp) {
      // A kubelet reports the end of the containers first, and deletes the pod only after it has unmounted the volumes.
      const endedMs = sticky.has(keyOf(pod)) ? -1 : age(`stop ${pod.metadata.uid}`) - STOP_MS;
      if (endedMs < 0) return;
      if (!["Succeeded", "Failed"].includes(pod.status.phase)) store.put("pods", { ...pod, status: { phase: "Succeeded" } } as SimPod);
      else if (endedMs >= (unmountMs.get(keyOf(pod)) ?? UNMOUNT_MS)) remove(pod);
    } else if (pod.status.phase === "Pending" && age(`start ${pod.metadata.uid}`) >= START_MS) {
      store.put("pods", started(pod, clock));
    }
  };
  const collect = (node: SimNode, here: readonly SimPod[]) => {
    const name = node.metadata.name;
    if (nodes.ready(name)) since.delete(`lost ${name}`);
    else if (age(`lost ${name}`) >= EVICT_MS) {
      for (const pod of here) if (["ReplicaSet", "StatefulSet"].includes(pod.metadata.ownerReferences?.[0]?.kind ?? "")) terminate(pod);
    }
    const taint = node.spec.taints?.find((one) => one.key === OUT_OF_SERVICE);
    if (!taint || nodes.ready(name)) since.delete(`out ${name}`);
    if (!taint) return;
    // Only PodGC waits for a Node that is not Ready. Taint eviction and the forced detach do not.
    const isCollected = !nodes.ready(name) && age(`out ${name}`) >= gcMs;
    const doomed = here.filter((pod) => !tolerates(pod.spec.tolerations, taint));
    for (const pod of doomed) {
      const marked = terminate(pod);
      if (isCollected) remove(marked);
    }
    if (doomed.length === 0) volumes.force(name);
  };
  const deletedAt = new Map<string, number>();
  store.onChange(({ object: { metadata }, resource, type }) => {
    if (resource !== "nodes") return;
    if (type === "DELETED") deletedAt.set(metadata.name, clock.mono());
    else deletedAt.delete(metadata.name);
  });
  const isOrphan = (pod: SimPod) => clock.mono() - (deletedAt.get(pod.spec.nodeName ?? "") ?? Infinity) >= ORPHAN_MS;

  return {
    add(spec) {
      const pod = store.put("pods", podObject(spec, clock)) as SimPod;
      if (spec.unevictable) unevictable.add(keyOf(pod));
      if (spec.sticky) sticky.add(keyOf(pod));
      if (spec.unmountMs !== undefined) unmountMs.set(keyOf(pod), spec.unmountMs);
      const owner = pod.metadata.ownerReferences?.[0];
      if (owner?.kind === "DaemonSet" || owner?.kind === "ReplicaSet") {
        const metadata = { name: owner.name, namespace: pod.metadata.namespace ?? "default", uid: owner.uid };
        store.put(`${owner.kind.toLowerCase()}s`, { apiVersion: "apps/v1", kind: owner.kind, metadata });
      }
      return pod;
    },
    terminate,
    isUnevictable: (pod) => unevictable.has(keyOf(pod)),
    tick() {
      const byNode = Map.groupBy(pods(), ({ spec }) => spec.nodeName);
      for (const node of store.list("nodes") as SimNode[]) collect(node, byNode.get(node.metadata.name) ?? []);
      for (const pod of pods().filter(isOrphan)) remove(terminate(pod));
      for (const pod of pods()) live(pod);
      volumes.tick();
      schedule();
    },
  };
}

const holds = ({ status }: SimPod, type: string): boolean => status.conditions?.find((one) => one.type === type)?.status === "True";

function withCondition(pod: SimPod, type: string, isTrue: boolean, clock: Clock): SimPod {
  const others = pod.status.conditions?.filter((one) => one.type !== type) ?? [];
  const condition = { type, status: isTrue ? "True" : "False", reason: "", lastTransitionTime: kubeTime(clock) };
  return { ...pod, status: { ...pod.status, conditions: [...others, condition] } };
}

/** The pod of a DaemonSet reports no readiness, because a baseline would also need the start times of its containers. */
function started(pod: SimPod, clock: Clock): SimPod {
  const running = { ...pod, status: { phase: "Running" } };
  if (pod.metadata.ownerReferences?.[0]?.kind === "DaemonSet") return running;
  return withCondition(withCondition(running, "ContainersReady", true, clock), "Ready", true, clock);
}

function isOut(node: SimNode | undefined): boolean {
  return node?.spec.taints?.some((taint) => taint.key === OUT_OF_SERVICE) ?? false;
}

const apiVersions: Readonly<Record<string, string>> = { Job: "batch/v1", InstanceManager: "longhorn.io/v1beta2" };

function podObject(spec: PodSpec, clock: Clock): SimPod {
  const { name, owner = "ReplicaSet", phase = "Running" } = spec;
  const managed = owner !== "none" && owner !== "mirror";
  const annotations = { ...(owner === "mirror" ? { "kubernetes.io/config.mirror": "static" } : {}), ...spec.annotations };
  const ownerName = owner === "StatefulSet" ? name.replace(/-\d+$/, "") : name;
  const pod: SimPod = {
    apiVersion: "v1",
    kind: "Pod",
    metadata: {
      name,
      namespace: spec.namespace ?? "default",
      labels: { app: name, ...spec.labels },
      annotations,
      ...(spec.finalizers && { finalizers: spec.finalizers }),
      ...(managed
        ? {
            ownerReferences: [
              { apiVersion: apiVersions[owner] ?? "apps/v1", kind: owner, name: ownerName, uid: randomUUID(), controller: true },
            ],
          }
        : {}),
    },
    spec: {
      containers: [{ name: "main", image: "registry.example/main:1", ...(spec.requests && { resources: resourcesOf(spec.requests) }) }],
      ...(spec.nodeSelector && { nodeSelector: spec.nodeSelector }),
      terminationGracePeriodSeconds: 30,
      ...(spec.node ? { nodeName: spec.node } : {}),
      ...(spec.tolerations ? { tolerations: spec.tolerations } : {}),
      ...(spec.volumes ? { volumes: spec.volumes } : {}),
    },
    status: { phase: spec.node ? phase : "Pending" },
  };
  return pod.status.phase === "Running" ? started(pod, clock) : pod;
}

/** The API takes an extended resource, such as a GPU, only with a limit of the same amount. */
function resourcesOf(requests: Record<string, string>) {
  const limits = Object.entries(requests).filter(([name]) => name.includes("/"));
  return { requests, ...(limits.length > 0 && { limits: Object.fromEntries(limits) }) };
}
