// The drain of the cluster port, with the rules that the real and the fake cluster share. Import these names from port.ts.
import type { PodView } from "./pods.ts";

const keptFor = {
  unmanaged: "irreplaceable: no controller would start it again",
  "local-volume": "irreplaceable: it has a volume on this machine",
  pet: "irreplaceable: marked lightsout.dev/pet=true",
} as const;

/** Why no drain evicts this pod, if none does. */
export function whyKept({ irreplaceable, notSafeToEvict }: PodView): string | undefined {
  if (irreplaceable) return keptFor[irreplaceable];
  return notSafeToEvict ? "marked cluster-autoscaler.kubernetes.io/safe-to-evict=false" : undefined;
}

/** How long a drain may take, and the callback for its progress. */
export interface DrainRequest {
  readonly deadlineMs: number;
  /** How long to wait afterwards for the volumes of the evicted pods to detach. The drain succeeds even if they do not. */
  readonly detachMs?: number;
  /** Evicts only the pods that are `ofMachine`, and reports no others. */
  readonly onlyOfMachine?: boolean;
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
