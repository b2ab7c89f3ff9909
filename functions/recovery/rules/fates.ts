// What becomes of a pod if its machine fails. Early eviction, the forecast and the list of stuck pods use this rule.
// An automatic fence never depends on it.
import { hasEnded, isGpuResource, type OwnedPod, type PodView, podName } from "#adapters/cluster/port.ts";
import { type Around, type Fit, findRoom } from "./room.ts";

/** `after-timeout`: Kubernetes replaces the pod by itself, when its toleration of five minutes ends. */
type When = "early" | "after-fence" | "after-timeout";

export type Fate =
  | {
      readonly is: "moves";
      readonly when: When;
      readonly room: "yes" | "unknown";
      readonly wakes?: string;
      /** Why the pod is not evicted early, as display text. */
      readonly notEarly?: string;
    }
  | { readonly is: "waits"; readonly why: keyof typeof whyWaits }
  | { readonly is: "ends"; readonly failsJob?: true };

/** The loss of some Nodes, and what Lightsout could do about it. */
export interface Failure {
  readonly nodes: readonly string[];
  readonly evictsEarly: boolean;
  readonly canFence: boolean;
  /** The lost machines have GPUs, and no other machine has any. */
  readonly takesAllGpus?: boolean;
  /** The pods that have just come from another lost machine, as `namespace/name`. */
  readonly justMoved?: ReadonlySet<string>;
}

const whyWaits = {
  "local-data": "its data is on this machine",
  pinned: "it is pinned to this machine",
  "no-match": "no other available machine meets its requirements",
  "no-room": "no other machine has room for it",
  "no-fence": "it needs a fence, which Lightsout could not complete by itself",
  "unread-job": "its Job cannot be read, and may need a fence",
  tolerates: "it tolerates the out-of-service taint",
} as const;

const byController: Readonly<Record<OwnedPod["controller"], string | undefined>> = {
  replicas: undefined,
  recreate: "its Deployment uses Recreate",
  unreadable: "its owner cannot be read",
  other: "it belongs to no Deployment or plain ReplicaSet",
};

const bySetting: Readonly<Record<NonNullable<OwnedPod["staysFor"]>, string>> = {
  toleration: "it tolerates an unreachable Node for more than five minutes",
  "fixed-address": "it has a fixed address",
  "no-surge": "its Deployment has maxSurge: 0",
};

/** Whether the pod is a workload that runs or starts. Kubernetes is already replacing a pod that is marked for deletion. */
export const isWorkload = (pod: PodView): boolean => !pod.daemonSet && !pod.mirror && !pod.ofMachine && !pod.deleting && !hasEnded(pod);

/** Why a pod must stay until its machine is fenced; `undefined` if a replacement may start while the pod is possibly still running. */
export function whyPodStays({ controller, hasStorage, irreplaceable, notSafeToEvict, staysFor }: OwnedPod): string | undefined {
  if (irreplaceable === "pet") return "it is a pet";
  if (hasStorage) return "it has a volume claim, a host path or other storage";
  if (irreplaceable || notSafeToEvict) return "a drain would not evict it";
  return byController[controller] ?? (staysFor && bySetting[staysFor]);
}

/** Why the pod is not evicted early, as display text; `undefined` if nothing about the pod prevents that. */
export function reasonOf(fate: Fate): string | undefined {
  if (fate.is === "ends") return fate.failsJob ? "its Job would not retry it" : "it has no controller";
  return fate.is === "waits" ? whyWaits[fate.why] : fate.notEarly;
}

/** The reasons of all pods that are not evicted early, by `namespace/name`. */
export const reasonsOf = (fates: ReadonlyMap<string, Fate>): Map<string, string> =>
  new Map(
    [...fates].flatMap(([name, fate]) => {
      const why = reasonOf(fate);
      return why === undefined ? [] : [[name, why] as const];
    }),
  );

/**
 * Whether Kubernetes is done with the pod once it has evicted it, although the pod stays Terminating until the fence. A ReplicaSet does not
 * count such a pod (`IsPodActive` in pkg/controller), whatever its Deployment's strategy. But the pod keeps its attached volumes.
 */
export function isFreedByEviction({ hasStorage, holdsNoVolume, job, owner = "" }: OwnedPod): boolean {
  if (hasStorage && !holdsNoVolume) return false;
  return /^(Deployment|ReplicaSet|ReplicationController)\//.test(owner) || job?.waitsForEnd === false;
}

/** Kubernetes evicts a pod when its toleration of an unreachable Node ends. */
export const isFreedWithoutFence = (pod: OwnedPod): boolean => isFreedByEviction(pod) && pod.staysFor !== "toleration";

export const isOfJob = ({ owner = "" }: PodView): boolean => owner.startsWith("Job/");

function fateWithoutRoom(pod: OwnedPod, { canFence, evictsEarly, justMoved, takesAllGpus }: Failure): Fate {
  if (pod.owner === undefined || pod.irreplaceable === "unmanaged") return { is: "ends" };
  if (pod.job?.retries === false) return { is: "ends", failsJob: true };
  if (pod.irreplaceable === "local-volume" && pod.hasStorage && !pod.getsNewVolumes) return { is: "waits", why: "local-data" };
  if (pod.hasOneNode) return { is: "waits", why: "pinned" };
  if (pod.risk === "gpu" && takesAllGpus) return { is: "waits", why: "no-match" };
  const notEarly = whyPodStays(pod) ?? (justMoved?.has(podName(pod)) ? "it has just left another machine that failed" : undefined);
  const moves = (when: When): Fate => ({ is: "moves", when, room: "unknown", ...(evictsEarly && notEarly && { notEarly }) });
  if (evictsEarly && notEarly === undefined) return moves("early");
  if (canFence && !pod.toleratesOutOfService) return moves("after-fence");
  if (isFreedWithoutFence(pod)) return moves("after-timeout");
  if (pod.toleratesOutOfService) return { is: "waits", why: "tolerates" };
  return { is: "waits", why: isOfJob(pod) && !pod.job ? "unread-job" : "no-fence" };
}

/** The pods that use DRA devices which `around` does not show. */
function withHiddenDevices(pods: readonly OwnedPod[], { nodes }: Failure, around: Around): Set<string> {
  if (!around.lacksDevices) return new Set();
  const bound = nodes.flatMap((node) => around.nodes.get(node)?.pods ?? []);
  const usingPlugin = new Set(bound.filter(({ shape }) => Object.keys(shape.requests).some(isGpuResource)).map(({ name }) => name));
  return new Set(pods.filter(({ risk }) => risk === "gpu").map(podName)).difference(usingPlugin);
}

/** The fate of each workload pod of the lost Nodes, by `namespace/name`. Without `around`, the room is unknown, and pods move. */
export function fatesOf(failure: Failure, pods: readonly OwnedPod[], around?: Around): Map<string, Fate> {
  const fates = new Map(pods.filter(isWorkload).map((pod) => [podName(pod), fateWithoutRoom(pod, failure)]));
  if (!around) return fates;
  const moving = [...fates].flatMap(([name, fate]) => (fate.is === "moves" ? { name, fate } : []));
  const roomFor = (some: typeof moving): Map<string, Fit> => findRoom(failure.nodes, new Set(some.map(({ name }) => name)), around);
  // Evicted pods reach the scheduler first, so the room that the later pods are given may be taken by then.
  const early = moving.filter(({ fate }) => fate.when === "early");
  const first = roomFor(early);
  const all = early.length === moving.length ? first : roomFor(moving);
  const isContested = early.some(({ name }) => first.get(name)?.room !== all.get(name)?.room);
  const hidden = withHiddenDevices(pods, failure, around);
  for (const { fate, name } of moving) {
    const fit = (fate.when === "early" ? first : all).get(name);
    const isCertain = !hidden.has(name) && (fate.when === "early" || !isContested);
    if (fit?.room === "no-match" || fit?.room === "no-room") fates.set(name, { is: "waits", why: fit.room });
    else if (fit?.room === "yes" && isCertain) fates.set(name, { ...fate, ...fit });
  }
  return fates;
}
