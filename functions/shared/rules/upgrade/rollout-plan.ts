import {
  configApplyRequested,
  type Duration,
  type EventDefinition,
  firmwareUpdateRequested,
  listed,
  type OutcomeCode,
  type RunStatus,
  upgradeRequested,
} from "#events";
import { orderQuestion } from "../journals.ts";
import type { MaxUnavailable, Policy } from "../policy.ts";
import type { RolloutWorkloads } from "./rollout-workloads.ts";
import type { Placed } from "./waves.ts";

/** One machine that a rollout will change. */
export type Planned = Pick<
  Placed,
  "machine" | "role" | "profile" | "canary" | "soaks" | "sick" | "offender" | "corrects" | "atBoot" | "hasJobs"
> & {
  /** Versions of Talos, or the fingerprints of configurations. */
  readonly from: string;
  readonly to: string;
  /** The machine's pool, if that pool has its own `maxUnavailable`. */
  readonly pool?: string;
  /** The schematic to install, for an upgrade. Absent in the journals of earlier Lightsout versions. */
  readonly schematic?: string;
  /** For a configuration: whether the machine is drained and rebooted. */
  readonly reboots?: boolean;
  /** For firmware: identifies the approved change. */
  readonly digest?: string;
  /** An estimate of how long the change takes, if it takes longer than one boot. */
  readonly expectedMs?: number;
};

/** What a rollout will do, as shown to the operator. */
export type RolloutPlan = {
  readonly order: readonly Planned[];
  /** What changes beyond `from` and `to`, in words. Machines with the same lines are named together. */
  readonly changes?: readonly { readonly machines: readonly string[]; readonly lines: readonly string[] }[];
  /** How many workers may be unavailable at a time, by pool. `otherPools` is the key for pools without their own limit. Defaults to 1. */
  readonly maxUnavailable?: { readonly [pool: string]: number };
  /** Set if a machine whose reboot hangs is power-cycled once. The approval request mentions this. */
  readonly cycleIfHung?: true;
  /** Absent if the drains only move pods. */
  readonly workloads?: RolloutWorkloads;
  /** The sleeping machines in `order`. Absent if there are none. */
  readonly asleep?: readonly string[];
  /** The machines that already run the target. */
  readonly there: readonly string[];
  /** The versions that the machines in `there` run. Absent in the journals of earlier Lightsout versions. */
  readonly theyRun?: readonly string[];
  /** The machines that are skipped, each with the reason. */
  readonly left: { readonly [machine: string]: string };
  /** The machines in `left` that are unhealthy. They count against `maxUnavailable`. */
  readonly broken?: readonly string[];
  /** The setting `upgrade.waitForJobs`. */
  readonly waitForJobs?: Duration;
  /** What the rollout would wait for if it started now. */
  readonly obstacle?: string;
};

/** How the run of one machine has ended, as its rollout records it. */
export type MachineEnd = {
  readonly machine: string;
  readonly run: string;
  readonly status: RunStatus | "parked";
  readonly code?: OutcomeCode;
  readonly reason: string;
  /** Why the rollout continues although the run did not succeed. `unchanged`: the run was called off while it waited for Jobs. */
  readonly excuse?: "held" | "unchanged";
};

/** The kind of change that a rollout makes. The rollout's progress table is built from its journal, using these step names. */
export interface Subject {
  readonly is: "upgrade" | "configuration" | "firmware";
  /** The step that makes the plan. */
  readonly planStep: string;
  /** The step in which an operator approves the plan. */
  readonly approvalStep: string;
  /** The name of the step that starts the child run for one machine. The step emits `event`. */
  childStep(machine: string): string;
  readonly event: EventDefinition;
  /** The word for a machine whose run has succeeded, such as "upgraded". */
  readonly done: string;
}

/** The subjects of rollouts, by the id of their function. */
export const subjects = {
  rollout: {
    is: "upgrade",
    planStep: "who is to be upgraded",
    approvalStep: orderQuestion,
    childStep: (machine) => `upgrade ${machine}`,
    event: upgradeRequested as EventDefinition,
    done: "upgraded",
  },
  "config-rollout": {
    is: "configuration",
    planStep: "whose configuration differs",
    approvalStep: "agree to the differences",
    childStep: (machine) => `configure ${machine}`,
    event: configApplyRequested as EventDefinition,
    done: "configured",
  },
  "firmware-rollout": {
    is: "firmware",
    planStep: "whose firmware differs",
    approvalStep: "approve the changes",
    childStep: (machine) => `update ${machine}`,
    event: firmwareUpdateRequested as EventDefinition,
    done: "updated",
  },
} as const satisfies Record<string, Subject>;

/** The names of a rollout's steps for one machine. The progress table also looks these names up. */
export const rolloutSteps = {
  against: (machine: string): string => `what speaks against ${machine}`,
  healthy: (machine: string): string => `${machine} is healthy`,
  held: (machine: string): string => `Check whether ${machine} is held`,
  healthyStill: (machine: string): string => `${machine} is healthy still`,
};

/** No pool can have this name. */
export const otherPools = "other pools";

/** The key of `RolloutPlan.maxUnavailable` under which a machine of this pool is counted. */
export const groupOf = (pool: string, { upgrade }: Pick<Policy, "upgrade">): string =>
  upgrade.pools?.get(pool)?.maxUnavailable === undefined ? otherPools : pool;

/** Converts a limit to a number of machines. A percentage is rounded down, but always allows at least one machine. */
export const countOf = (most: MaxUnavailable, machines: number): number =>
  typeof most === "number" ? most : Math.max(1, Math.floor((machines * most.percent) / 100));

/** How many machines, including the given one, may be unavailable at the same time. */
export const limitOf = ({ maxUnavailable }: RolloutPlan, { pool = otherPools, role }: Planned): number =>
  role === "worker" && maxUnavailable && Object.hasOwn(maxUnavailable, pool) ? (maxUnavailable[pool] ?? 1) : 1;

/** Summarizes which machines a rollout changed, which already ran the target, and which were skipped. */
export function rolloutResult(subject: Subject, { left, order, there, theyRun = [] }: RolloutPlan, changed: readonly Planned[]): string {
  const isUpgrade = subject.is === "upgrade";
  const changes = Map.groupBy(changed, ({ from, to }) => (isUpgrade ? `from Talos ${from} to ${to}` : `got the declared ${subject.is}`));
  const done = new Set(changed);
  const alone = [...Object.keys(left), ...order.flatMap((one) => (done.has(one) ? [] : one.machine))];
  const all = changed.length + alone.length === 0 ? "All " : "";
  const already = there.length === 1 ? `${there[0]} already runs` : `${all}${there.length} already run`;
  const parts = [
    ...[...changes].map(([change, some]) => `${some.length === 1 ? some[0]?.machine : `${some.length} machines`} ${change}`),
    there.length > 0 && `${already} ${isUpgrade ? listed(theyRun) || "that version" : `the declared ${subject.is}`}`,
    alone.length > 0 && `skipped: ${listed(alone)}`,
  ];
  return parts.filter(Boolean).join("; ") || "it has no machines";
}
