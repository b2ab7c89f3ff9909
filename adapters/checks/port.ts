import type { Duration } from "#events";

/** When a check runs: before and after an upgrade or a new configuration, after a rebuild, repair or recovery, and on an idle machine. */
export const checkOccasions = ["before", "after", "rebuild", "repair", "recovery", "idle"] as const;
export type CheckOccasion = (typeof checkOccasions)[number];

/** A site's own proof that a machine works. The keys are those of `checks:` in `lightsout.yaml`. */
export type Check = ConditionCheck | JobCheck;

type Scheduled = {
  readonly name: string;
  /** Empty if only `lightsout check` runs it. */
  readonly when: readonly CheckOccasion[];
  readonly within: Duration;
  /** How often it runs on an idle machine. Default 24h. */
  readonly every?: Duration;
};

/** A condition in CEL that each of some objects must meet. */
export type ConditionCheck = Scheduled & { readonly objects: ObjectQuery; readonly condition: string };

/** A Job that must succeed on the machine. `job` is the path of its template. */
export type JobCheck = Scheduled & { readonly job: string };

export type ObjectQuery = {
  readonly apiVersion: string;
  readonly kind: string;
  readonly namespace?: string;
  readonly name?: string;
  /** A label selector, as `kubectl -l` takes it. */
  readonly labels?: string;
};

export const isJobCheck = (check: Check): check is JobCheck => "job" in check;

/** `not-yet` becomes a failure when the check's time is over. */
export type CheckState = {
  readonly is: "passed" | "failed" | "not-yet";
  readonly seen: string;
  /** This says nothing about the machine: the check did not start, was stopped, or could not be read. */
  readonly notStarted?: true;
  /** The Job or its pod was removed, evicted or preempted. */
  readonly interrupted?: true;
};

export type JobOptions = {
  /** The pod yields to other pods, and neither wakes its machine nor keeps it awake. No other Job is removed for it. */
  readonly isPreemptible?: boolean;
  /** For `tryJob`: the Node will be replaced, so the pod is not compared with it. */
  readonly ignoresNode?: boolean;
};

export type JobName = { readonly namespace: string; readonly name: string };

/** Runs checks in the cluster. */
export interface ClusterChecks {
  /** Whether the pod of the Job uses a PersistentVolumeClaim. */
  hasClaims(check: JobCheck): boolean;
  /** Passes only if there are such objects, and each meets the condition. */
  evaluate(machine: string, check: ConditionCheck, signal?: AbortSignal): Promise<CheckState>;
  /**
   * Creates the Job on the machine, unless one with this `id` exists. Removes the Jobs that earlier runs of checks have left there. The
   * Job ends by itself soon after the check's time is over.
   */
  startJob(machine: string, check: JobCheck, id: string, signal?: AbortSignal, options?: JobOptions): Promise<JobName>;
  /** Throws if the Job cannot be created, or its pod could not start on the drained machine. Creates nothing. */
  tryJob(machine: string, check: JobCheck, signal?: AbortSignal, options?: JobOptions): Promise<void>;
  /** A Job that is gone has failed. */
  jobState(machine: string, job: JobName, signal?: AbortSignal): Promise<CheckState>;
  /** Removes the Job with its pods. Idempotent. */
  removeJob(job: JobName, signal?: AbortSignal): Promise<void>;
}
