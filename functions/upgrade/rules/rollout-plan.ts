import { configApplyRequested, type EventDefinition, firmwareUpdateRequested, listed, upgradeRequested } from "#events";
import type { MaxUnavailable, Policy } from "../../rules/policy.ts";
import type { Placed } from "./waves.ts";

/** One machine that a rollout will change. */
export type Planned = Pick<Placed, "machine" | "role" | "profile" | "canary" | "soaks" | "sick" | "offender" | "corrects" | "atBoot"> & {
  /** Versions of Talos, or the fingerprints of configurations. */
  readonly from: string;
  readonly to: string;
  /** Its pool, if that has a `maxUnavailable` of its own. */
  readonly pool?: string;
  /** For an upgrade. Absent in the journals of earlier versions. */
  readonly schematic?: string;
  /** For a configuration: whether the machine is drained and rebooted. */
  readonly reboots?: boolean;
  /** For firmware: identifies the approved change. */
  readonly digest?: string;
  /** A guess of how long it takes, if that is more than one boot. */
  readonly expectedMs?: number;
};

/** What a rollout will do, as shown to a person. */
export type RolloutPlan = {
  readonly order: readonly Planned[];
  /** What changes beyond `from` and `to`, in words. Machines with the same lines are named together. */
  readonly changes?: readonly { readonly machines: readonly string[]; readonly lines: readonly string[] }[];
  /** How many workers may be away at a time, by pool; `otherPools` stands for those without a limit of their own. Absent means one. */
  readonly maxUnavailable?: { readonly [pool: string]: number };
  /** A reboot that hangs is ended by one power cycle. The question says so. */
  readonly cycleIfHung?: true;
  /** The machines of `order` that sleep. Absent if none does. */
  readonly asleep?: readonly string[];
  /** The machines that already run the target. */
  readonly there: readonly string[];
  /** What those run. Absent in the journals of earlier versions. */
  readonly theyRun?: readonly string[];
  /** The machines that are left alone, and why. */
  readonly left: { readonly [machine: string]: string };
  /** The machines of `left` that do not serve. They count against `maxUnavailable`. */
  readonly broken?: readonly string[];
  /** What the rollout would wait for if it started now. */
  readonly obstacle?: string;
};

/** What a rollout brings to its machines. Its table is read from its journal, by the names of these steps. */
export interface Subject {
  readonly is: "upgrade" | "configuration" | "firmware";
  /** The step that makes the plan. */
  readonly planStep: string;
  /** The step that starts the run of one machine, and its event. */
  childStep(machine: string): string;
  readonly event: EventDefinition;
  /** What a machine is when its run has succeeded. */
  readonly done: string;
}

/** The subjects of rollouts, by the id of their function. */
export const subjects = {
  rollout: {
    is: "upgrade",
    planStep: "who is to be upgraded",
    childStep: (machine) => `upgrade ${machine}`,
    event: upgradeRequested as EventDefinition,
    done: "upgraded",
  },
  "config-rollout": {
    is: "configuration",
    planStep: "whose configuration differs",
    childStep: (machine) => `configure ${machine}`,
    event: configApplyRequested as EventDefinition,
    done: "configured",
  },
  "firmware-rollout": {
    is: "firmware",
    planStep: "whose firmware differs",
    childStep: (machine) => `update ${machine}`,
    event: firmwareUpdateRequested as EventDefinition,
    done: "updated",
  },
} as const satisfies Record<string, Subject>;

/** The steps that a rollout has for one machine, and that its table reads too. */
export const rolloutSteps = {
  against: (machine: string): string => `what speaks against ${machine}`,
  healthy: (machine: string): string => `${machine} is healthy`,
  healthyStill: (machine: string): string => `${machine} is healthy still`,
};

/** No pool can have this name. */
export const otherPools = "other pools";

/** The key of `RolloutPlan.maxUnavailable` under which a machine of this pool is counted. */
export const groupOf = (pool: string, { upgrade }: Pick<Policy, "upgrade">): string =>
  upgrade.pools?.get(pool)?.maxUnavailable === undefined ? otherPools : pool;

/** A share is rounded down, but lets one machine go. */
export const countOf = (most: MaxUnavailable, machines: number): number =>
  typeof most === "number" ? most : Math.max(1, Math.floor((machines * most.percent) / 100));

/** How many machines may be away while this one is. */
export const limitOf = ({ maxUnavailable }: RolloutPlan, { pool = otherPools, role }: Planned): number =>
  role === "worker" && maxUnavailable && Object.hasOwn(maxUnavailable, pool) ? (maxUnavailable[pool] ?? 1) : 1;

/** What a rollout has changed, what it has found done, and which machines it has left alone. */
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
