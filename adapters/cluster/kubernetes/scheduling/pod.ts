import { milliseconds, readDuration } from "#events";
import type { BoundPod, PendingPod } from "../../../scheduling/port.ts";
import { field, items, textAt } from "../json.ts";
import { hasLocalData, hasOnlyEphemeralClaims } from "../pod-data.ts";
import { claims, type PodRead, podRead } from "../pods.ts";
import { labelsOf, selectsNamespaces } from "./affinity.ts";
import { shapeOf, sharedShape } from "./shape.ts";
import { onNode } from "./terms.ts";

/** What is kept of a pod. */
export interface PodFacts {
  /** Without what follows from `uses`. */
  readonly pod: PendingPod & BoundPod;
  /** Empty while it waits for one. */
  readonly node: string;
  /** It is a mirror pod, or belongs to a DaemonSet or otherwise to its machine. */
  readonly daemon: boolean;
  /** It names its Node itself, so no scheduler has seen it, and no kubelet has yet. */
  readonly direct?: true;
  /** The other objects that its demands depend on, as `namespace/name`. A claim is `own` if it was made for this pod. */
  readonly uses?: { readonly volumes: readonly string[]; readonly claims: readonly { readonly name: string; readonly own: boolean }[] };
}

/** Pods with a lower priority neither wake a machine nor keep one awake. The default of cluster-autoscaler. */
const expendableBelow = -10;
const noClaims = new Set<string>();
const annotation = (pod: unknown, name: string) => textAt(pod, "metadata", "annotations", `cluster-autoscaler.kubernetes.io/${name}`);

/** Converts a pod from the API. Returns the reason if it neither takes room on a Node nor waits for one. */
export function podFacts(object: unknown): PodFacts | string {
  const read = podRead(object, noClaims);
  if (!read) return "it has no name";
  if (read.finished) return "it has finished";
  const node = textAt(object, "spec", "nodeName");
  const daemon = read.daemonSet || read.mirror || read.ofMachine === true;
  const priority = field(object, "spec", "priority");
  if (!daemon && typeof priority === "number" && priority < expendableBelow) return `its priority ${priority} is below ${expendableBelow}`;
  const ignored = node ? undefined : whyNotWaiting(object, read);
  if (ignored) return ignored;
  const unmovable = node ? whyUnmovable(object, read) : undefined;
  const delayMs = goDuration(annotation(object, "pod-scale-up-delay"));
  // Each pod of a DaemonSet has an affinity to its own Node. Without it they share one shape.
  const shape = daemon ? sharedShape({ ...shapeOf(object), selectors: [] }) : shapeOf(object);
  const { name, namespace } = read;
  const uses = { volumes: claims(object).map((claim) => `${namespace}/${claim}`), claims: resourceClaims(object, namespace) };
  const pod = { name: `${namespace}/${name}`, workload: `${namespace}/${ownerOf(object, read)}`, shape, labels: labelsOf(object) };
  const isUnseen = field(object, "status", "phase") === "Pending" && items(field(object, "status", "conditions")).length === 0;
  return {
    pod: {
      ...pod,
      ...(unmovable && { unmovable }),
      ...(node !== "" && isJob(object, read.owner) && { isJob: true }),
      ...(node !== "" && hasOnlyEphemeralClaims(object) && { hasComplexClaim: true }),
      ...(typeof priority === "number" && priority !== 0 && { priority }),
      ...(delayMs !== undefined && { delayMs }),
      ...(node ? !daemon && !hasSuccessor(read) && { noSuccessor: true } : beyondShape(object)),
    },
    ...(node !== "" && isUnseen && !daemon && !read.deleting && { direct: true }),
    node,
    daemon,
    ...(uses.volumes.length + uses.claims.length + shape.devices.length > 0 && { uses }),
  };
}

/** A StatefulSet replaces a pod when it is gone. Other controllers do so as soon as its deletion begins. */
const hasSuccessor = ({ deleting, owner, toleratesOutOfService }: PodRead): boolean =>
  owner !== undefined && !toleratesOutOfService && (!deleting || owner.startsWith("StatefulSet/"));

/** A pod that names its Node, as one that waits for it. Of the taints, a kubelet minds only those that evict. */
export function asWaiting({ node, pod: { unmovable: _, noSuccessor: __, isJob: ___, ...pod } }: PodFacts): PendingPod {
  const { selectors, tolerations } = pod.shape;
  const pinned = { selectors: [[onNode(node)], ...selectors], tolerations: [...tolerations, { key: "", effect: "NoSchedule" }] };
  return { ...pod, shape: sharedShape({ requests: pod.shape.requests, devices: [], ...pinned }) };
}

/** The annotations and labels by which Volcano, KAI and the coscheduling plugin find the members of a gang. */
const gangMarks = ["scheduling.k8s.io/group-name", "pod-group-name", "scheduling.x-k8s.io/pod-group"];

function beyondShape(pod: unknown): Pick<PendingPod, "gang" | "unmodelled"> {
  const has = (key: string) => ["annotations", "labels"].some((part) => field(pod, "metadata", part, key) !== undefined);
  const scheduler = textAt(pod, "spec", "schedulerName");
  const isOther = scheduler !== "" && scheduler !== "default-scheduler";
  // Kubernetes names its own gangs in `workloadRef` (1.35) or `schedulingGroup` (from 1.36 on).
  const isMember = gangMarks.some(has) || ["schedulingGroup", "workloadRef"].some((key) => field(pod, "spec", key));
  const unmodelled = [
    ...(has("gpu-fraction") || has("gpu-memory") ? ["its fraction of a GPU"] : []),
    ...(isOther ? [`the queues, quotas and gang sizes of the scheduler ${scheduler}`] : []),
    ...(isMember && !isOther ? ["the size of its gang"] : []),
    ...(selectsNamespaces(pod) ? ["the labels of namespaces that its affinity selects"] : []),
  ];
  return { ...((isOther || isMember) && { gang: true }), ...(unmodelled.length > 0 && { unmodelled }) };
}

function whyNotWaiting(pod: unknown, { daemonSet, deleting, ofMachine }: PodRead): string | undefined {
  if (deleting) return "it is being deleted";
  if (daemonSet) return "it belongs to a DaemonSet";
  if (ofMachine) return "it only serves its own machine";
  const gates = items(field(pod, "spec", "schedulingGates")).map((gate) => textAt(gate, "name"));
  if (gates.length > 0) return `it has scheduling gates: ${gates.join(", ")}`;
  const nominated = textAt(pod, "status", "nominatedNodeName");
  if (nominated) return `the scheduler is making room for it on ${nominated}`;
  const scheduled = items(field(pod, "status", "conditions")).find((one) => field(one, "type") === "PodScheduled");
  // Volcano calls those members of a waiting gang "Schedulable" that would fit. They need their room too.
  const waits = field(scheduled, "status") === "False" && ["Unschedulable", "Schedulable"].includes(textAt(scheduled, "reason"));
  return waits ? undefined : "the scheduler has not marked it unschedulable";
}

export const localStorage = "it has local storage";

function whyUnmovable(pod: unknown, { irreplaceable, owner }: PodRead): string | undefined {
  if (irreplaceable)
    return { pet: "it is marked as a pet", unmanaged: "it has no controller", "local-volume": localStorage }[irreplaceable];
  const safe = annotation(pod, "safe-to-evict");
  if (safe === "true") return undefined;
  if (hasLocalData(pod)) return localStorage;
  if (safe !== "") return "it is marked as not safe to evict";
  return isJob(pod, owner) ? "it is a job that would lose its work" : undefined;
}

const isJob = (pod: unknown, owner: string | undefined): boolean =>
  owner?.startsWith("Job/") || ["Never", "OnFailure"].includes(textAt(pod, "spec", "restartPolicy"));

/**
 * Finds Deployments and CronJobs by the names that they give, which saves watching all ReplicaSets and Jobs. A CronJob appends the minutes
 * since 1970. That number is greater than a date such as 20261224.
 */
function ownerOf(pod: unknown, { name, owner = `Pod/${name}` }: PodRead): string {
  const [, deployment, hash] = /^ReplicaSet\/(.+)-([^-]+)$/.exec(owner) ?? [];
  if (hash === textAt(pod, "metadata", "labels", "pod-template-hash")) return `Deployment/${deployment}`;
  const [, cronJob, minutes] = /^Job\/(.+)-(\d{8})$/.exec(owner) ?? [];
  return Number(minutes) > 25_000_000 ? `CronJob/${cronJob}` : owner;
}

/** Milliseconds of a duration such as `1m30s`. */
function goDuration(text: string): number | undefined {
  const length = text.length < 32 ? readDuration(text) : undefined;
  return length && milliseconds(length);
}

function resourceClaims(pod: unknown, namespace: string) {
  const made = new Map(
    items(field(pod, "status", "resourceClaimStatuses")).map((one) => [field(one, "name"), textAt(one, "resourceClaimName")]),
  );
  return items(field(pod, "spec", "resourceClaims")).flatMap((one) => {
    const named = textAt(one, "resourceClaimName");
    // A status without a name says that the pod needs no claim.
    const name = named || (made.get(field(one, "name")) ?? `(from the template ${textAt(one, "resourceClaimTemplateName")})`);
    return name ? [{ name: `${namespace}/${name}`, own: !named }] : [];
  });
}
