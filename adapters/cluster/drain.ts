// The drain of the cluster port, with the rules that the real and the fake cluster share. Import these names from port.ts.
import { type PlacedPod, type PodView, podName, stableWorkload, workloadOf } from "./pods.ts";

const keptFor = {
  unmanaged: "irreplaceable: no controller would start it again",
  "local-volume": "irreplaceable: it has a volume on this machine",
  pet: "irreplaceable: marked lightsout.dev/pet=true",
} as const;

/** Why a drain asks about this pod instead of evicting it, if it does. */
export function whyKept({ irreplaceable, notSafeToEvict }: PodView): string | undefined {
  if (irreplaceable) return keptFor[irreplaceable];
  return notSafeToEvict ? "marked cluster-autoscaler.kubernetes.io/safe-to-evict=false" : undefined;
}

/** Whether a drain keeps the pod only for a local volume, which is still there after an eviction and a reboot. */
export const survivesReboot = (pod: PodView): boolean => pod.irreplaceable === "local-volume" && !pod.notSafeToEvict && !pod.losesVolume;

/** What an operator has approved for a drain so far. Pods are named `namespace/name`. */
export interface DrainApprovals {
  /** The workloads, by `stableWorkload`, whose pods are evicted in spite of a local volume. */
  readonly workloads: readonly string[];
  /** The pods that may go down with the machine, unless a budget protects them. */
  readonly pods: readonly string[];
  /** The pods whose budget is overridden. */
  readonly budgets: readonly string[];
}

export interface DrainPod extends PlacedPod {
  /** It mounts a volume that is not local. */
  readonly hasAttachment: boolean;
}

/** Whether a drain leaves the pod for an operator to decide. */
export const isKept = (pod: PodView, approved?: DrainApprovals): boolean =>
  whyKept(pod) !== undefined && !(survivesReboot(pod) && approved?.workloads.includes(stableWorkload(workloadOf(pod))));

/** Whether a drain evicts the pod last, because the pod stays down from its eviction until the Node is uncordoned. */
export const goesLast = (pod: PlacedPod, approved?: DrainApprovals): boolean =>
  approved !== undefined && pod.isPinned && !pod.deleting && !isKept(pod, approved);

/** Whether a pod that stays on the Node needs no further approval. */
export function mayStay(pod: PodView, isProtected: boolean, approved?: DrainApprovals): boolean {
  if (!approved) return false;
  const mayStop = approved.pods.includes(podName(pod));
  return isProtected ? approved.budgets.includes(podName(pod)) && (mayStop || !isKept(pod, approved)) : mayStop;
}

/**
 * Longhorn protects an instance manager while a volume is attached to its Node. If only pods that go last have volumes, the drain must
 * evict those pods in spite of that budget, or each would wait for the other.
 */
export function awaitsLastPods({ owner }: PodView, pods: readonly DrainPod[], approved?: DrainApprovals): boolean {
  const attached = owner?.startsWith("InstanceManager/") ? pods.filter(({ hasAttachment }) => hasAttachment) : [];
  return attached.length > 0 && attached.every((pod) => goesLast(pod, approved));
}

/** The pods that go last get this long to end, even after the deadline. CloudNativePG gives its clients three minutes to disconnect. */
export const lastPodsMs = 300_000;

/** How long a drain waits for the budget of a pod that it keeps. A database moves its primary only after it has seen the cordon. */
export const switchoverMs = 60_000;

/** How long a drain may take, and the callback for its progress. */
export interface DrainRequest {
  readonly deadlineMs: number;
  /** How long to wait afterwards for the volumes of the evicted pods to detach. The drain succeeds even if they do not. */
  readonly detachMs?: number;
  /** Evicts only the pods that are `ofMachine`, and reports no others. */
  readonly onlyOfMachine?: boolean;
  /**
   * Set if an operator will be asked about the pods that remain. Pods that can run only on this Node are then evicted last: when all other
   * pods are gone or approved, and dry runs show that no budget refuses.
   */
  readonly approved?: DrainApprovals | undefined;
  /** Called again and again while pods hold the drain up, with their names and the reasons. */
  readonly onBlocked?: (reason: string) => Promise<void>;
}

export interface DrainReport {
  readonly evicted: readonly string[];
  /** `namespace/name` and why the pod is still there: the PodDisruptionBudget's name, the deadline, an API refusal. */
  readonly left: readonly { readonly pod: string; readonly why: string }[];
  readonly irreplaceable: readonly string[];
  /** Those of `left` that a PodDisruptionBudget keeps. Absent if there are none. */
  readonly budgets?: readonly BudgetRefusal[];
  /** Those of `left` about whose eviction the API has not decided, because it was busy or away. Absent if there are none. */
  readonly undecided?: readonly string[];
  /** The pods that go last, and still run because of those in `left`. Absent if there are none. */
  readonly postponed?: readonly string[];
  /** The workload of each pod that went last, and is now down. Absent if there are none. */
  readonly down?: readonly string[];
}

/** The part of a report about the pods that go last. `gone` has all evicted pods. */
export function reportLastPods(
  { gone, postponed }: Readonly<Record<"gone" | "postponed", readonly PlacedPod[]>>,
  approved?: DrainApprovals,
): Pick<DrainReport, "down" | "postponed"> {
  const down = gone.filter((pod) => goesLast(pod, approved)).map((pod) => stableWorkload(workloadOf(pod)));
  return { ...(postponed.length > 0 && { postponed: postponed.map(podName) }), ...(down.length > 0 && { down }) };
}

/** What a drain would do with a pod. */
export interface PodPreview {
  /** `namespace/name`. */
  readonly pod: string;
  /** `protected`: a PodDisruptionBudget refuses. `stays`: no drain evicts it, it is terminating, or the API refuses for another reason. */
  readonly is: "evictable" | "protected" | "stays";
}

/** A PodDisruptionBudget's refusal to let a pod go. */
export type BudgetRefusal = {
  /** `namespace/name`. */
  readonly pod: string;
  /** `namespace/name`. Absent if the API does not name it, as for a pod that has several. */
  readonly budget?: string;
  /** Such as `the last healthy replica of the Longhorn volume pvc-1`. */
  readonly protects: string;
};
