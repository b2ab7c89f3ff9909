// How a Job treats a lost pod. The rules are those of `syncJob`, `onlyReplaceFailedPods` and `matchPodFailurePolicy` in Kubernetes'
// pkg/controller/job.
import type { OwnedPod } from "../port.ts";
import { field, items } from "./json.ts";

const defaultBackoffLimit = 6;

/** Kubernetes sets this condition when it evicts a pod for a taint. A lost pod has no exit code for other rules to match. */
const matchesDisruption = (rule: unknown): boolean =>
  items(field(rule, "onPodConditions")).some(
    (one) => field(one, "type") === "DisruptionTarget" && (field(one, "status") ?? "True") === "True",
  );

function retries(job: unknown, pod: unknown, lostCount: number): boolean {
  const action = field(items(field(job, "spec", "podFailurePolicy", "rules")).find(matchesDisruption), "action") ?? "Count";
  if (action !== "Count") return action === "Ignore";
  const limitOfIndex = field(job, "spec", "backoffLimitPerIndex");
  const failuresOfIndex = Number(field(pod, "metadata", "annotations", "batch.kubernetes.io/job-index-failure-count") ?? 0);
  if (typeof limitOfIndex === "number" && failuresOfIndex >= limitOfIndex) return false;
  return Number(field(job, "status", "failed") ?? 0) + lostCount <= Number(field(job, "spec", "backoffLimit") ?? defaultBackoffLimit);
}

/** @param lostCount how many pods of the Job would fail together */
export function jobPolicyOf(job: unknown, pod: unknown, lostCount: number): NonNullable<OwnedPod["job"]> {
  const owners = items(field(job, "metadata", "ownerReferences"));
  // An owner such as a JobSet may create a failed Job again, and may wait until the old pods are gone.
  if (owners.some((one) => field(one, "controller") === true && field(one, "kind") !== "CronJob")) return { waitsForEnd: true };
  const waitsForEnd = field(job, "spec", "podReplacementPolicy") === "Failed" || field(job, "spec", "podFailurePolicy") !== undefined;
  return { waitsForEnd, retries: retries(job, pod, lostCount) };
}
