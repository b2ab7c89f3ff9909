/** Names that earlier releases exported, implemented with the current API. They are never removed. Lightsout itself uses none of them. */

import type { Cluster } from "#adapters/cluster/port.ts";
import type { Inventory } from "#adapters/inventory/port.ts";
import type { Powers } from "#adapters/power/port.ts";
import type { Load } from "#adapters/scheduling/port.ts";
import {
  type ActIntent,
  type Approved,
  type BaseOptions,
  type Clock,
  type CloudEvent,
  createWorkerOn as createPresentWorkerOn,
  createWorkerBase,
  type FunctionSpec,
  type Guard,
  type Incident,
  type Json,
  jittered,
  LightsoutError,
  listed,
  type PrecedenceTable,
  type LeaseTimes as PresentLeaseTimes,
  type Precedence as PresentPrecedence,
  type WorkerOptions as PresentWorkerOptions,
  nextRounds as presentNextRounds,
  type ResumeDecision,
  type Runs,
  type RuntimeContext,
  reportLosses,
  startPolling,
  type Worker,
} from "#events";
import { spareCapacity } from "./scaling/rules/placement.ts";
import type { OldCluster, OldPorts, Room, Standing } from "./shared/define/compat/old-ports.ts";
import type { ChildRuns } from "./shared/fleet/child-runs.ts";
import type { Drills } from "./shared/fleet/drills.ts";
import type { MachineRestrictions } from "./shared/fleet/restrictions.ts";

/** @deprecated Use `CloudEvent`. */
export type StoredEventOf<Data = Json> = CloudEvent<Data>;

/** @deprecated Use `ResumeDecision`. */
export type Word = ResumeDecision;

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

/** Starts the next recovery attempt for every open incident that no run is working on. */
export const nextRounds = (runtime: RuntimeContext, runs: Runs, { unasked, ...which }: Rounds = {}): Promise<void> =>
  presentNextRounds(runtime, runs, { ...(unasked && { withoutEvent: true }), ...which });

/** Whether a run may take a machine over from the run that holds it: a function, or a table. */
export type Precedence = PresentPrecedence | PrecedenceTable;

/** How long a lease lasts, and how often it is renewed. `beatMs` is the old name of `heartbeatMs`. */
export type LeaseTimes = PresentLeaseTimes | { readonly ttlMs: number; readonly beatMs: number };

/** The options of a worker. `createWorker` also needs the options of `BaseOptions`, which can be set in the same object. */
export interface WorkerOptions extends Omit<PresentWorkerOptions, "guards" | "leases">, Partial<BaseOptions> {
  /** Creates the guards. A list is the old form: its guards get `approved` as a `Set` of the names of guards. */
  readonly guards: PresentWorkerOptions["guards"] | readonly Guard[];
  readonly leases?: LeaseTimes;
  /** @deprecated Use `keep.finishedMs`. */
  readonly keepFinishedMs?: number;
}

/**
 * Creates a worker in one step, for ports that do not depend on the worker's base. Throws `LO_CONFIG` if a required option of `BaseOptions`
 * is missing.
 */
export function createWorker(options: WorkerOptions): Worker {
  const missing = (["site", "store", "clock", "functions"] as const).filter((name) => options[name] === undefined);
  if (missing.length === 0) return createWorkerOn(createWorkerBase(options as BaseOptions), options);
  throw new LightsoutError("LO_CONFIG", `createWorker was given no ${listed(missing)}`, { hint: "Add them to its options" });
}

/** Creates a worker on a base from `createWorkerBase`, without starting it. */
export function createWorkerOn(base: ReturnType<typeof createWorkerBase>, options: WorkerOptions): Worker {
  const { guards, keepFinishedMs, leases, ...rest } = options;
  return createPresentWorkerOn(base, {
    ...rest,
    guards: typeof guards === "function" ? guards : () => guards.map(withApprovedSet),
    ...(leases && { leases: "beatMs" in leases ? { ttlMs: leases.ttlMs, heartbeatMs: leases.beatMs } : leases }),
    ...(keepFinishedMs !== undefined && { keep: { finishedMs: keepFinishedMs, ...rest.keep } }),
  });
}

function withApprovedSet(guard: Guard): Guard {
  const old = (intent: ActIntent): ActIntent => ({ ...intent, approved: new Set((intent.approved as Partial<Approved>).guards) });
  const { giveBack, preview } = guard;
  // The guard may be an instance of a class, which a copy would lose.
  return Object.assign(Object.create(guard), {
    check: (intent: ActIntent) => guard.check(old(intent)),
    ...(preview && { preview: (intent: ActIntent) => preview.call(guard, old(intent)) }),
    ...(giveBack && { giveBack: (intent: ActIntent) => giveBack.call(guard, old(intent)) }),
  });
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

/** Adds the ports that fencing needs for outlets. In earlier releases, a function that fences did not have to list them in `uses`. */
export const withImpliedPorts = (spec: FunctionSpec): FunctionSpec =>
  spec.acts.includes("taint-out-of-service") ? { ...spec, uses: [...new Set([...spec.uses, "mains", "drills", "restrictions"])] } : spec;

/** The members that `FakeApi` had in earlier releases. */
export interface OldFakeApi {
  /** @deprecated What `cluster.room` returns. Default: what follows from `load`. */
  room: (machine: string) => Room;
}

/** The members that `FakeNetboot` had in earlier releases. */
export interface OldFakeNetboot {
  /** @deprecated Use `answersTalos`. */
  servesConfigs: boolean;
  /** @deprecated Use `started`. A machine asks for its configuration, and gets it once. */
  take(machine: string): boolean;
}

/** The members that `FakeWorld` had in earlier releases. */
export interface OldFakeWorld {
  /** @deprecated Use `restrictions`; `said` is its `reasons`. */
  readonly standing: Standing & { readonly said: Map<string, string> };
}

/** Adds `room` to a fake API. */
export const withOldRoom = <Api extends { readonly load: Load }>(api: Api, nodeOf: (machine: string) => string): Api & OldFakeApi =>
  Object.assign(api, { room: (machine: string): Room => spareCapacity(api.load, nodeOf(machine)) });

/** Returns the ports of a fake world under their old names too, and the other members that `FakeWorld` had in earlier releases. */
export function oldFakesOf<Present extends PresentPorts>(
  { api, ports, reasons }: { readonly api: OldFakeApi; readonly ports: Present; readonly reasons: Map<string, string> },
  clock: Pick<Clock, "now">,
): OldFakeWorld & { readonly ports: Omit<Present, keyof OldPorts> & OldPorts } {
  const old = oldPortsOf(ports, clock);
  const standing = { ...old.standing, said: reasons };
  old.cluster.room = async (machine, signal) => {
    // The result is unused. The call makes `room` fail while the fake API is unreachable.
    await ports.cluster.load(signal);
    return api.room(machine);
  };
  return { standing, ports: { ...ports, ...old, standing } };
}
