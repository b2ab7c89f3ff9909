import { type AttachmentFilter, type PodView, workloadOf } from "../port.ts";
import { hasGpuCrash, hasGpuLimit } from "./gpu-crashes.ts";
import { field, items, strings, text, textAt } from "./json.ts";
import type { NodeAccess } from "./nodes.ts";
import { createFitsElsewhere, volumeTerms } from "./placement.ts";
import { hasHostPath, hasLocalData, safeToEvict } from "./pod-data.ts";
import { isReady, OUT_OF_SERVICE } from "./view.ts";

/** A pod of one Node, with the fields that only the drain needs. */
export interface PodRead extends PodView {
  readonly uid: string;
  /** Once it is marked for deletion, 0 means that its kubelet has confirmed the end, or was not waited for. */
  readonly graceSeconds: number;
  readonly finalizers: readonly string[];
  /** Its containers have ended. Its kubelet may still have to unmount its volumes. */
  readonly finished: boolean;
}

/** Pods bound to the machine's Node. */
export async function readPods(access: NodeAccess, machine: string, signal?: AbortSignal): Promise<PodRead[]> {
  const listed = await listPods(access, machine, signal);
  const local = await readLocalClaims(access, machine, listed, signal);
  return listed.flatMap((pod) => podRead(pod, local) ?? []);
}

/** The claims of a machine's pods whose volume no other Node can use. Persistent volumes are read only when a pod has claims. */
export async function readLocalClaims(
  access: NodeAccess,
  machine: string,
  pods: readonly unknown[],
  signal?: AbortSignal,
): Promise<Set<string>> {
  const used = new Set(pods.flatMap(fullClaims));
  const volumes = used.size > 0 ? await listVolumes(access, machine, signal) : [];
  const fitsElsewhere = createFitsElsewhere(access, machine, signal);
  const local = new Set<string>();
  for (const volume of volumes.filter((one) => used.has(claimOf(one)) && isClaimed(one))) {
    const terms = volumeTerms(volume);
    if (terms && !(await fitsElsewhere(terms))) local.add(claimOf(volume));
  }
  return local;
}

/** A released volume still names its old claim, and a new claim may have the same name. */
export const isClaimed = (volume: unknown): boolean => !["Released", "Failed"].includes(textAt(volume, "status", "phase"));

/** Names of the persistent volumes that the filter's pods use on the machine's Node. */
export async function readStayingVolumes(
  access: NodeAccess,
  machine: string,
  filter: AttachmentFilter,
  signal?: AbortSignal,
): Promise<ReadonlySet<string>> {
  const [staying, leaving] = [new Set<string>(), new Set<string>()];
  for (const pod of await listPods(access, machine, signal)) {
    const read = podRead(pod, new Set());
    if (!read || read.finished) continue;
    const stays = (filter.exceptDaemonSets && read.daemonSet) || (filter.exceptTolerating && !read.deleting && outlastsTaint(pod));
    for (const claim of claims(pod)) (stays ? staying : leaving).add(`${read.namespace}/${claim}`);
  }
  const volumes = staying.size > 0 ? await listVolumes(access, machine, signal) : [];
  // A drain waits until the other pods have unmounted a shared volume. The taint never detaches one.
  const theirs = volumes.filter((one) => staying.has(claimOf(one)) && (filter.exceptTolerating || !leaving.has(claimOf(one))));
  return new Set(theirs.flatMap((one) => text(field(one, "metadata", "name")) ?? []));
}

/** The pods of the machine's Node, as the API returns them. */
export async function listPods({ client, nodeOf }: NodeAccess, machine: string, signal?: AbortSignal): Promise<readonly unknown[]> {
  const query = new URLSearchParams({ fieldSelector: `spec.nodeName=${nodeOf(machine)}` });
  return (await client.list({ target: machine, signal, path: `/api/v1/pods?${query}`, operation: "list pods" })).items;
}

/** The pods of a namespace, as the API returns them. */
export async function listPodsIn(
  { client }: Pick<NodeAccess, "client">,
  namespace: string,
  signal?: AbortSignal,
): Promise<readonly unknown[]> {
  const path = `/api/v1/namespaces/${encodeURIComponent(namespace)}/pods`;
  return (await client.list({ path, target: namespace, operation: "list pods", signal })).items;
}

export const listVolumes = async ({ client }: NodeAccess, machine: string, signal?: AbortSignal): Promise<readonly unknown[]> =>
  (await client.list({ target: machine, signal, path: "/api/v1/persistentvolumes", operation: "list persistent volumes" })).items;

/** The pods of workloads that have not finished and are not being deleted, with one request for each namespace. */
async function listPodsOf(
  access: Pick<NodeAccess, "client">,
  workloads: readonly string[],
  signal?: AbortSignal,
): Promise<[string, unknown[]][]> {
  const found = new Map<string, unknown[]>(workloads.map((workload) => [workload, []]));
  for (const namespace of new Set(workloads.map((workload) => workload.split("/", 1)[0] ?? ""))) {
    for (const object of await listPodsIn(access, namespace, signal)) {
      const pod = podRead(object, new Set());
      if (pod && !pod.deleting && !pod.finished) found.get(workloadOf(pod))?.push(object);
    }
  }
  return [...found];
}

/** Counts the pods of workloads. With `withoutNode`, only Ready pods on other Nodes. */
export async function countReplicas(
  access: Pick<NodeAccess, "client">,
  workloads: readonly string[],
  signal?: AbortSignal,
  withoutNode?: string,
): Promise<ReadonlyMap<string, number>> {
  const isWanted = (pod: unknown) => withoutNode === undefined || (field(pod, "spec", "nodeName") !== withoutNode && isReady(pod));
  return new Map((await listPodsOf(access, workloads, signal)).map(([workload, pods]) => [workload, pods.filter(isWanted).length]));
}

/** Implements `Cluster.workloadSizes`. */
export async function readWorkloadSizes(
  access: Pick<NodeAccess, "client">,
  workloads: readonly string[],
  signal?: AbortSignal,
): Promise<ReadonlyMap<string, number>> {
  const sizeOf = (pods: readonly unknown[]): number => {
    const nodes = pods.flatMap((pod) => text(field(pod, "spec", "nodeName")) || []);
    return nodes.length === 0 ? pods.length : Math.ceil((new Set(nodes).size * pods.length) / nodes.length);
  };
  return new Map((await listPodsOf(access, workloads, signal)).map(([workload, pods]) => [workload, sizeOf(pods)]));
}

/** Removes the fields that are not part of `PodView`. */
export function podView({ uid: _, finalizers: _d, graceSeconds: _g, finished: _f, ...view }: PodRead): PodView {
  return view;
}

/**
 * Converts a pod from the API. `undefined` for an object without a name or a namespace. Never throws.
 *
 * @param local claims, as `namespace/name`, whose volume is on one machine
 */
export function podRead(pod: unknown, local: ReadonlySet<string>): PodRead | undefined {
  const name = text(field(pod, "metadata", "name"));
  const namespace = text(field(pod, "metadata", "namespace"));
  if (!name || !namespace) return undefined;
  const annotations = strings(field(pod, "metadata", "annotations"));
  const controller = items(field(pod, "metadata", "ownerReferences")).find((one) => field(one, "controller") === true);
  const owner = controller === undefined ? undefined : `${text(field(controller, "kind")) ?? ""}/${text(field(controller, "name")) ?? ""}`;
  const daemonSet = text(field(controller, "kind")) === "DaemonSet";
  const mirror = Object.hasOwn(annotations, "kubernetes.io/config.mirror");
  const phase = text(field(pod, "status", "phase")) ?? "Unknown";
  const finished = phase === "Succeeded" || phase === "Failed";
  const irreplaceable = daemonSet || mirror || finished ? undefined : whyIrreplaceable(pod, annotations, owner, local);
  const deleting = text(field(pod, "metadata", "deletionTimestamp")) !== undefined;
  const notSafeToEvict = safeToEvict(pod) === "false";
  const ofMachine = !daemonSet && !mirror && !irreplaceable && !notSafeToEvict && servesItsMachine(pod, owner);
  const ephemeral = items(field(pod, "spec", "volumes")).filter((volume) => field(volume, "ephemeral") !== undefined);
  const risk = riskOf(field(pod, "spec"));
  const since = text(field(pod, "status", "startTime")) ?? text(field(pod, "metadata", "creationTimestamp"));
  const grace = field(pod, "metadata", "deletionGracePeriodSeconds") ?? field(pod, "spec", "terminationGracePeriodSeconds");
  return {
    name,
    namespace,
    ...(owner === undefined ? {} : { owner }),
    daemonSet,
    mirror,
    phase,
    ...(daemonSet && readinessOf(pod)),
    ...(daemonSet && claims(pod).length > 0 && { hasClaims: true }),
    ...(since !== undefined && { since }),
    ...(Number(field(pod, "spec", "priority")) < -10 && { expendable: true }),
    ...(irreplaceable === undefined ? {} : { irreplaceable }),
    ...(ofMachine && { ofMachine }),
    ...(mayFinish(pod) && { mayFinish: true }),
    ...(ephemeral.some((volume) => local.has(`${namespace}/${name}-${textAt(volume, "name")}`)) && { losesVolume: true }),
    ...(hasHostPath(pod) && { hostPath: true }),
    ...(risk === undefined ? {} : { risk }),
    ...(risk === "gpu" && hasGpuCrash(pod) && { gpuCrashed: true }),
    toleratesOutOfService: items(field(pod, "spec", "tolerations")).some(coversOutOfService),
    uid: text(field(pod, "metadata", "uid")) ?? "",
    ...(deleting && { deleting }),
    finalizers: items(field(pod, "metadata", "finalizers")).flatMap((one) => text(one) ?? []),
    graceSeconds: typeof grace === "number" && Number.isFinite(grace) ? grace : 30,
    finished,
    ...(notSafeToEvict && !deleting && { notSafeToEvict }),
  };
}

export const mayFinish = (pod: unknown): boolean => ["Never", "OnFailure"].includes(textAt(pod, "spec", "restartPolicy"));

export function readinessOf(pod: unknown): Pick<PodView, "ready" | "started" | "wasReady"> {
  const starts = items(field(pod, "status", "containerStatuses")).map((one) => textAt(one, "state", "running", "startedAt"));
  const started = starts.sort().at(-1);
  if (isReady(pod)) return { ready: true, ...(started && { started }) };
  // For the pods of a silent Node, Kubernetes changes only the condition Ready.
  const containers = items(field(pod, "status", "conditions")).find((one) => field(one, "type") === "ContainersReady");
  return field(containers, "status") === "True" ? { wasReady: true, ...(started && { started }) } : {};
}

const hostname = "kubernetes.io/hostname";

/** https://kubernetes.io/docs/concepts/security/pod-security-standards/#baseline lists the settings that give a pod access to its host. */
function riskOf(spec: unknown): PodView["risk"] {
  const containers = ["containers", "initContainers", "ephemeralContainers"].flatMap((kind) => items(field(spec, kind)));
  const claimed = items(field(spec, "resourceClaims")).length > 0;
  if (claimed || containers.some(hasGpuLimit)) return "gpu";
  const inHost = ["hostNetwork", "hostPID", "hostIPC"].some((key) => field(spec, key) === true);
  const onHost = items(field(spec, "volumes")).some((volume) => field(volume, "hostPath") !== undefined);
  if (inHost || onHost || containers.some((one) => field(one, "securityContext", "privileged") === true)) return "privileged";
  return isPinned(spec) ? "pinned" : undefined;
}

function isPinned(spec: unknown): boolean {
  const terms = items(field(spec, "affinity", "nodeAffinity", "requiredDuringSchedulingIgnoredDuringExecution", "nodeSelectorTerms"));
  const byName = terms.some(
    (term) =>
      items(field(term, "matchFields")).length > 0 || items(field(term, "matchExpressions")).some((one) => field(one, "key") === hostname),
  );
  return byName || Object.hasOwn(strings(field(spec, "nodeSelector")), hostname);
}

function whyIrreplaceable(
  pod: unknown,
  annotations: Record<string, string>,
  owner: string | undefined,
  local: ReadonlySet<string>,
): PodView["irreplaceable"] {
  const labels = strings(field(pod, "metadata", "labels"));
  if (labels["lightsout.dev/pet"] === "true" || annotations["lightsout.dev/pet"] === "true") return "pet";
  if (owner === undefined) return "unmanaged";
  if (safeToEvict(pod) === "true") return undefined;
  // An emptyDir ends with its pod in every rollout, and an eviction deletes nothing in a hostPath. So they count only if their owner says so.
  if (safeToEvict(pod) === "false" && hasLocalData(pod)) return "local-volume";
  return fullClaims(pod).some((claim) => local.has(claim)) ? "local-volume" : undefined;
}

/** Controllers that make a pod for each Node: Longhorn's, Datadog's, and the Node itself. */
const perNode = /^(InstanceManager|BackingImageManager|ExtendedDaemonSetReplicaSet|Node)\//;
/** Rook gives each Node with a daemon of Ceph these two Deployments. */
const besideCeph = /^ReplicaSet\/rook-ceph-(crashcollector|exporter)(-|$)/;

/** Whether a pod only serves its own machine, as those of a DaemonSet do. */
function servesItsMachine(pod: unknown, owner = ""): boolean {
  if (textAt(pod, "metadata", "annotations", "cluster-autoscaler.kubernetes.io/daemonset-pod") === "true") return true;
  const byLabel = `ReplicaSet/${textAt(pod, "metadata", "labels", "app")}`;
  return perNode.test(owner) || (isPinned(field(pod, "spec")) && (besideCeph.test(owner) || besideCeph.test(byLabel)));
}

/** Names of the claims that a pod mounts. The claim of a generic ephemeral volume is called `<pod>-<volume>`. */
export function claims(pod: unknown): string[] {
  return items(field(pod, "spec", "volumes")).flatMap((volume) => {
    const named = text(field(volume, "persistentVolumeClaim", "claimName"));
    const own =
      field(volume, "ephemeral") === undefined ? undefined : `${text(field(pod, "metadata", "name"))}-${text(field(volume, "name"))}`;
    return named ?? own ?? [];
  });
}

/** Like `claims`, as `namespace/name`. */
export const fullClaims = (pod: unknown): string[] => claims(pod).map((claim) => `${textAt(pod, "metadata", "namespace")}/${claim}`);

export const claimOf = (volume: unknown): string =>
  `${text(field(volume, "spec", "claimRef", "namespace"))}/${text(field(volume, "spec", "claimRef", "name"))}`;

/** Whether the out-of-service taint never evicts the pod. Kubernetes uses the first toleration that matches. */
function outlastsTaint(pod: unknown): boolean {
  const toleration = items(field(pod, "spec", "tolerations")).find(coversOutOfService);
  return toleration !== undefined && typeof field(toleration, "tolerationSeconds") !== "number";
}

/** Whether a toleration covers `node.kubernetes.io/out-of-service=nodeshutdown:NoExecute`. */
function coversOutOfService(toleration: unknown): boolean {
  const key = text(field(toleration, "key")) ?? "";
  const effect = text(field(toleration, "effect")) ?? "";
  const exists = field(toleration, "operator") === "Exists";
  if (effect !== "" && effect !== "NoExecute") return false;
  if (key === "") return exists;
  return key === OUT_OF_SERVICE && (exists || field(toleration, "value") === "nodeshutdown");
}
