import { isDuration, milliseconds } from "#events";
import type { BoundPod, PendingPod, Shape } from "../../../scheduling/port.ts";
import { field, items, textAt } from "../json.ts";
import { hasLocalData } from "../pod-data.ts";
import { claims, isLocal, type PodRead, podRead } from "../pods.ts";
import type { Claim, DeviceClass } from "./devices.ts";
import { shapeOf, sharedShape, termsOf } from "./shape.ts";

/** What is kept of a pod. */
export interface PodFacts {
  /** Without what follows from `uses`. */
  readonly pod: PendingPod & BoundPod;
  /** Empty while it waits for one. */
  readonly node: string;
  /** It is a mirror pod, or belongs to a DaemonSet or otherwise to its machine. */
  readonly daemon: boolean;
  /** The other objects that its demands depend on, as `namespace/name`. A claim is `own` if it was made for this pod. */
  readonly uses?: { readonly volumes: readonly string[]; readonly claims: readonly { readonly name: string; readonly own: boolean }[] };
}

/** What is kept of a PersistentVolume. `claim` is `namespace/name`. */
export type Volume = { readonly claim: string; readonly selectors: Shape["selectors"]; readonly local: boolean };

/** Finds the objects that pods refer to. */
export interface Related {
  volumes(claim: string): readonly Volume[];
  claim(name: string): Claim | undefined;
  deviceClass(name: string): DeviceClass | undefined;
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
  const delayMs = node ? undefined : goDuration(annotation(object, "pod-scale-up-delay"));
  // Each pod of a DaemonSet has an affinity to its own Node. Without it they share one shape.
  const shape = daemon ? sharedShape({ ...shapeOf(object), selectors: [] }) : shapeOf(object);
  const { name, namespace } = read;
  const uses = { volumes: claims(object).map((claim) => `${namespace}/${claim}`), claims: resourceClaims(object, namespace) };
  const pod = { name: `${namespace}/${name}`, workload: `${namespace}/${ownerOf(object, read)}`, shape };
  return {
    pod: { ...pod, ...(unmovable && { unmovable }), ...(delayMs !== undefined && { delayMs }) },
    node,
    daemon,
    ...(uses.volumes.length + uses.claims.length + shape.devices.length > 0 && { uses }),
  };
}

function whyNotWaiting(pod: unknown, { daemonSet, deleting, ofMachine }: PodRead): string | undefined {
  if (deleting) return "it is being deleted";
  if (daemonSet) return "it belongs to a DaemonSet";
  if (ofMachine) return "it only serves its own machine";
  const gates = items(field(pod, "spec", "schedulingGates")).map((gate) => textAt(gate, "name"));
  if (gates.length > 0) return `it has scheduling gates: ${gates.join(", ")}`;
  const nominated = textAt(pod, "status", "nominatedNodeName");
  if (nominated) return `the scheduler makes room for it on ${nominated}`;
  const scheduled = items(field(pod, "status", "conditions")).find((one) => field(one, "type") === "PodScheduled");
  const waits = field(scheduled, "status") === "False" && field(scheduled, "reason") === "Unschedulable";
  return waits ? undefined : "the scheduler has not found it unschedulable";
}

const localStorage = "it has local storage";

function whyUnmovable(pod: unknown, { irreplaceable, owner }: PodRead): string | undefined {
  if (irreplaceable)
    return { pet: "it is marked as a pet", unmanaged: "it has no controller", "local-volume": localStorage }[irreplaceable];
  const safe = annotation(pod, "safe-to-evict");
  if (safe === "true") return undefined;
  if (hasLocalData(pod)) return localStorage;
  if (safe !== "") return "it is marked as not safe to evict";
  const ends = owner?.startsWith("Job/") || ["Never", "OnFailure"].includes(textAt(pod, "spec", "restartPolicy"));
  return ends ? "it is a job that would lose its work" : undefined;
}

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
  const parts = text.split(/(?<=[a-z])(?=\d)/);
  return text.length < 32 && parts.every(isDuration) ? parts.reduce((sum, part) => sum + milliseconds(part), 0) : undefined;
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

/** Converts a PersistentVolume from the API. `undefined` if it ties no pod to a Node. */
export function volumeFacts(object: unknown): Volume | undefined {
  const claim = field(object, "spec", "claimRef");
  // A released volume still names its old claim, and a new claim may have the same name.
  if (!claim || ["Released", "Failed"].includes(textAt(object, "status", "phase"))) return undefined;
  const [selectors, local] = [termsOf(field(object, "spec", "nodeAffinity", "required")), isLocal(object)];
  return local || selectors.length > 0 ? { claim: `${textAt(claim, "namespace")}/${textAt(claim, "name")}`, selectors, local } : undefined;
}

/** Adds the demands of a pod's volumes and ResourceClaims. Returns the reason if no Node could take the pod. */
export function completePod({ node, pod, uses }: PodFacts, related: Related): PodFacts["pod"] | string {
  if (!uses) return pod;
  const volumes = uses.volumes.flatMap(related.volumes);
  const selectors = [pod.shape.selectors, ...volumes.map((volume) => volume.selectors)];
  const wanted = [pod.shape.devices];
  for (const { name, own } of uses.claims) {
    const claim = related.claim(name);
    if (!claim) return `its ResourceClaim ${name} does not exist`;
    // A claim that other pods use keeps its devices, so this pod must run where they are.
    if (!own && claim.devices.length > 0 && (node === "" || claim.shared)) selectors.push(claim.selectors);
    else wanted.push(claim.requests);
  }
  const unknown = wanted.flat(2).find(({ deviceClass }) => !related.deviceClass(deviceClass));
  if (unknown) return `its DeviceClass ${unknown.deviceClass} does not exist`;
  const devices = wanted
    .flat()
    .map((choices) =>
      choices.map((one) => ({ ...one, selectors: [...(related.deviceClass(one.deviceClass)?.selectors ?? []), ...one.selectors] })),
    );
  const shape = sharedShape({ ...pod.shape, selectors: selectors.flat(), devices });
  return { ...(node !== "" && volumes.some(({ local }) => local) && { unmovable: localStorage }), ...pod, shape };
}
