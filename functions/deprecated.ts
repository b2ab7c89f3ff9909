/** Names that earlier releases offered, in terms of today's. They stay for good; Lightsout itself uses none of them. */

import type { Cluster } from "#adapters/cluster/port.ts";
import type { Inventory } from "#adapters/inventory/port.ts";
import type { Powers } from "#adapters/power/port.ts";
import type { Load } from "#adapters/scheduling/port.ts";
import {
  type BaseOptions,
  type Clock,
  type CloudEvent,
  createWorker as createPresentWorker,
  type FunctionSpec,
  type Guard,
  type Incident,
  type Json,
  jittered,
  type LeaseTimes,
  nextRounds as presentNextRounds,
  type ResumeDecision,
  type Runs,
  type RuntimeContext,
  reportLosses,
  startPolling,
  type Worker,
  type WorkerOptions,
} from "#events";
import type { ChildRuns } from "./child-runs.ts";
import type { Drills } from "./drills.ts";
import type { MachineRestrictions } from "./restrictions.ts";
import { spareCapacity } from "./rules/placement.ts";

/** @deprecated Use `CloudEvent`. */
export type StoredEventOf<Data = Json> = CloudEvent<Data>;

/** @deprecated Use `ResumeDecision`. */
export type Word = ResumeDecision;

/** @deprecated Use `RuntimeContext`. */
export type Office = RuntimeContext;

/** @deprecated Use `startPolling`. */
export const keepLooking: typeof startPolling = startPolling;

/** @deprecated Use `jittered`. */
export const spread: typeof jittered = jittered;

/** @deprecated Use `reportLosses`. */
export async function tellLoss(runtime: RuntimeContext, runs: Runs, incident: Incident, readyAt: number): Promise<boolean> {
  const reported = await reportLosses(runtime, runs, [{ incident, returned: incident.openedAt < readyAt }]);
  return reported.has(incident.machine);
}

type Rounds = NonNullable<Parameters<typeof presentNextRounds>[2]> & {
  /** @deprecated Use `withoutEvent`. */
  readonly unasked?: boolean;
};

/** Starts the next round of every open incident on which no run works. */
export const nextRounds = (runtime: RuntimeContext, runs: Runs, { unasked, ...which }: Rounds = {}): Promise<void> =>
  presentNextRounds(runtime, runs, { ...(unasked && { withoutEvent: true }), ...which });

interface OldWorkerOptions {
  readonly guards: WorkerOptions["guards"] | readonly Guard[];
  /** `beatMs` is the old name of `heartbeatMs`. */
  readonly leases?: LeaseTimes | { readonly ttlMs: number; readonly beatMs: number };
  /** @deprecated Use `keep.finishedMs`. */
  readonly keepFinishedMs?: number;
}

/** Creates a worker whose ports need nothing of it. */
export function createWorker(options: BaseOptions & Omit<WorkerOptions, keyof OldWorkerOptions> & OldWorkerOptions): Worker {
  const { guards, keepFinishedMs, leases, ...rest } = options;
  return createPresentWorker({
    ...rest,
    guards: typeof guards === "function" ? guards : () => guards,
    ...(leases && { leases: "beatMs" in leases ? { ttlMs: leases.ttlMs, heartbeatMs: leases.beatMs } : leases }),
    ...(keepFinishedMs !== undefined && { keep: { finishedMs: keepFinishedMs, ...rest.keep } }),
  });
}

interface Room {
  readonly fits: boolean;
  readonly why: string;
}

interface Standing {
  against(machine: string): Promise<string | undefined>;
}

interface OldCluster extends Cluster {
  /** @deprecated Whether the machine's pods fit on the other Nodes. Use `load`. */
  room(machine: string, signal?: AbortSignal): Promise<Room>;
}

/** What `Drills` had. */
export interface OldDrills {
  /** @deprecated Milliseconds since the epoch, on the worker's clock. */
  now(): number;
}

interface OldPower extends ReturnType<Powers["of"]> {
  /** @deprecated Use `bmc.kind` of the machine in the inventory. */
  readonly protocol: string;
}

interface OldPowers extends Powers {
  of(machine: string, why?: Parameters<Powers["of"]>[1]): OldPower;
}

/** The ports that had other names or more members. */
export interface OldPorts {
  /** @deprecated Use `childRuns`. */
  readonly errands: Pick<ChildRuns, "ended" | "agreed">;
  /** @deprecated Use `restrictions.whyLeftAlone`. */
  readonly standing: Standing;
  readonly cluster: OldCluster;
  readonly drills: Drills & OldDrills;
  readonly power: OldPowers;
}

/** The names in `uses` that only `OldPorts` has. */
export const oldPortNames: readonly string[] = ["errands", "standing"];

interface PresentPorts {
  readonly childRuns: ChildRuns;
  readonly cluster: Cluster;
  readonly drills: Drills;
  readonly inventory: Inventory;
  readonly power: Powers;
  readonly restrictions: MachineRestrictions;
}

/** Creates the old ports. Old members are added to the present objects, because a copy would lose their getters and later changes. */
export function oldPortsOf(ports: PresentPorts, clock: Pick<Clock, "now">): OldPorts {
  const { childRuns, cluster, drills, inventory, power, restrictions } = ports;
  const room: OldCluster["room"] = async (machine, signal) => spareCapacity(await cluster.load(signal), inventory.machine(machine).node);
  return {
    errands: childRuns,
    standing: { against: (machine) => restrictions.whyLeftAlone(machine) },
    cluster: Object.assign(cluster, { room }),
    drills: Object.assign(drills, { now: () => clock.now() }),
    power: {
      ...power,
      of: (machine, why) => Object.assign(power.of(machine, why), { protocol: inventory.machine(machine).bmc?.kind ?? "wol" }),
    },
  };
}

/** A function that fences did not have to list the ports for outlets, and gets them all the same. */
export const withImpliedPorts = (spec: FunctionSpec): FunctionSpec =>
  spec.acts.includes("taint-out-of-service") ? { ...spec, uses: [...new Set([...spec.uses, "mains", "drills", "restrictions"])] } : spec;

/** What `FakeApi` had. */
export interface OldFakeApi {
  /** @deprecated What `cluster.room` returns. Default: what follows from `load`. */
  room: (machine: string) => Room;
}

/** What `FakeNetboot` had. */
export interface OldFakeNetboot {
  /** @deprecated Use `answersTalos`. */
  servesConfigs: boolean;
  /** @deprecated Use `started`. A machine asks for its configuration, and gets it once. */
  take(machine: string): boolean;
}

/** What `FakeWorld` had. */
export interface OldFakeWorld {
  /** @deprecated Use `restrictions`; `said` is its `reasons`. */
  readonly standing: Standing & { readonly said: Map<string, string> };
}

/** Adds `room` to a fake API. */
export const withOldRoom = <Api extends { readonly load: Load }>(api: Api, nodeOf: (machine: string) => string): Api & OldFakeApi =>
  Object.assign(api, { room: (machine: string): Room => spareCapacity(api.load, nodeOf(machine)) });

/** The ports of a fake world with their old names, and what else the world had. */
export function oldFakesOf<Present extends PresentPorts>(
  { api, ports, reasons }: { readonly api: OldFakeApi; readonly ports: Present; readonly reasons: Map<string, string> },
  clock: Pick<Clock, "now">,
): OldFakeWorld & { readonly ports: Omit<Present, keyof OldPorts> & OldPorts } {
  const old = oldPortsOf(ports, clock);
  const standing = { ...old.standing, said: reasons };
  old.cluster.room = async (machine, signal) => {
    // Fails while the API does not answer.
    await ports.cluster.load(signal);
    return api.room(machine);
  };
  return { standing, ports: { ...ports, ...old, standing } };
}
