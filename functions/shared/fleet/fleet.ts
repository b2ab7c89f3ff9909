import type { Machine } from "#adapters/inventory/port.ts";
import type { Load, NodeLoad, PendingPod } from "#adapters/scheduling/port.ts";
import {
  bmcFailureText,
  builtinTypeOf,
  type Drill,
  type LedgerEntry,
  type PowerSeen,
  RefusedError,
  type RunSummary,
  sleepRequested,
  type Watts,
  wakeRequested,
} from "#events";
import { backoffOf, type Demand, type Learned, type PlannedWake, type PlannedWakes } from "../records/scaling.ts";
import type { Scale } from "../rules/policy.ts";

/**
 * `returning`: a run other than a wake is bringing the machine back. `leaving`: a sleep has begun and can still be cancelled. `away`: the
 * machine does not serve for another reason.
 */
export type MachineState = "serving" | "waking" | "returning" | "leaving" | "asleep" | "away";

/** One machine, as the scaler and the planner see it. */
export interface Member {
  readonly name: string;
  readonly machine: Machine;
  /** Absent if its pool does not scale. */
  readonly scale: Scale | undefined;
  readonly state: MachineState;
  readonly entry: LedgerEntry;
  readonly learned: Learned;
  readonly node: NodeLoad | undefined;
  readonly power: PowerSeen | undefined;
  readonly watts: Watts | undefined;
  readonly drill: Drill | undefined;
  /** The machine's boot time, as last measured by a wake or a drill, or else as configured. */
  readonly bootMs: number;
  /** The machine has had repeated unplanned outages. */
  readonly isOffender?: boolean;
  /** The open run that changes the machine's power state. If there are several, a run that waits for an operator wins, and then a wake. */
  readonly run: RunSummary | undefined;
  readonly planned: PlannedWake | undefined;
  /** Why the machine must be left alone: a freeze, a hold, a quarantine, an operator's power-off, or a UPS on battery. */
  readonly restricted: string | undefined;
  readonly observed: boolean;
  /** Set while so many wakes of its pool have failed that no more are planned. */
  readonly poolStopped?: string;
  /** The machine is lost, or is being recovered or repaired. It may never return, so it does not count as capacity. */
  readonly isLost?: true;
  /** The machine has an open incident. This is set even if its Node is Ready or it is part of a mass failure. */
  readonly hasIncident?: true;
}

/** A pod that is still bound to a lost Node, and will be pending once the machine is fenced. */
export type DisplacedPod = PendingPod & { readonly lostNode: string };

/** A snapshot of everything that scaling decisions depend on. */
export interface Fleet {
  readonly now: number;
  /** `undefined` while the cluster cannot be read. Then nothing is planned. */
  readonly load: Load | undefined;
  readonly displaced: readonly DisplacedPod[];
  readonly members: ReadonlyMap<string, Member>;
  /** Only for display: hypervisors are no capacity. */
  readonly hypervisors?: ReadonlyMap<string, Member>;
  readonly pools: ReadonlyMap<string, Pool>;
  readonly demands: ReadonlyMap<string, Demand>;
  readonly wakes: PlannedWakes;
  /** The ids of all runs that have not ended. */
  readonly open: ReadonlySet<string>;
}

/** A pool that scales. */
export interface Pool {
  readonly name: string;
  readonly scale: Scale;
  readonly members: readonly Member[];
  /** How many machines must be awake now: by `min`, by a schedule, or on request. */
  readonly minimum: number;
}

export const isSleep = (run: RunSummary | undefined): boolean => run !== undefined && builtinTypeOf(run.event) === sleepRequested.type;
export const isWake = (run: RunSummary | undefined): boolean => run !== undefined && builtinTypeOf(run.event) === wakeRequested.type;
export const waitsForPerson = (run: RunSummary | undefined): boolean => run?.status === "asking" || run?.status === "parked";
export const takesPods = (node: NodeLoad | undefined): node is NodeLoad => node?.ready === true && !node.cordoned;

/** Whether the machine serves, and is not under repair. */
export const isInService = ({ isLost, state }: Member): boolean => state === "serving" && !isLost;

/** Whether the machine counts for its pool's minimum: it is in service, or will be soon. */
export const isAwake = (member: Member): boolean =>
  isInService(member) || member.state === "waking" || (member.state === "returning" && !member.isLost);

/** The pods that need a Node now or soon. */
export const podsToPlace = ({ displaced }: Fleet, load: Load | undefined): PendingPod[] => [...(load?.pending ?? []), ...displaced];

/** Whether a sleeping machine was seen to power on after it had been seen off. */
export const isSwitchedOn = ({ learned: { sleep }, power }: Member): boolean =>
  power?.state === "on" && sleep?.off !== undefined && Date.parse(power.since ?? "") > sleep.off.at;

/**
 * Whether a sleeping machine that is off has a Node again, or was never recorded as off. That happens if a wake or a sleep ended early, or
 * if etcd was restored.
 */
export const isSleepUnfinished = ({ entry, learned: { sleep }, node, observed, power, restricted, scale }: Member): boolean =>
  entry.asleep === true &&
  sleep !== undefined &&
  restricted === undefined &&
  !observed &&
  power?.state === "off" &&
  !power.silent &&
  (!sleep.off || (scale?.node === "delete" && !sleep.keepsNode && node?.ready === false));

/** Why a sleeping machine cannot be woken automatically now; `undefined` if it can. */
export function whyNotWoken(member: Member, now: number): string | undefined {
  const { learned, node, observed, power, restricted, run } = member;
  if (restricted !== undefined) return restricted;
  if (observed) return "trust is observe";
  if (run && (!isSleep(run) || waitsForPerson(run))) return `${run.function} (run ${run.run}) is working on it: ${run.reason}`;
  if (member.poolStopped && !node?.ready) return member.poolStopped;
  // Cancelling a sleep does not need the BMC.
  if (power?.silent && member.state !== "leaving") return `${bmcFailureText(power.silent)}: ${power.silent.why}`;
  if (isSwitchedOn(member) && !node?.ready) return "it is on, but its Node is not Ready: somebody may be working on it";
  return backoffOf(learned, "wake", now)?.why;
}

/** Why a machine never sleeps, according to its configuration. */
export function neverSleeps({ bmc, carriesLightsout, mains, pet, pool, role }: Machine, scale: Scale | undefined): string | undefined {
  if (!scale) return `its pool ${pool} has no scale section in lightsout.yaml`;
  if (role === "control-plane") return "it is a control plane";
  if (pet) return "it is marked as a pet";
  if (carriesLightsout) return "it runs Lightsout";
  return bmc || mains ? undefined : "it has no BMC that could wake it: add its bmc or mains in lightsout.yaml";
}

const otherScalers = { autoscaler: "cluster-autoscaler scales its pool", orders: "its pool wakes and sleeps only on request" };

/** Describes who scales this pool; `undefined` if Lightsout does, or if the pool does not scale. */
export const otherScaler = (scale: Scale | undefined): string | undefined =>
  scale && scale.by !== "lightsout" ? otherScalers[scale.by] : undefined;

/** The refusal to put a machine to sleep. */
export const staysAwake = (machine: string, why: string, hint?: string) =>
  new RefusedError(`${machine} stays awake: ${why}`, { ...(hint && { hint }) });
