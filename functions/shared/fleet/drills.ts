import type { Cluster } from "#adapters/cluster/port.ts";
import type { Inventory } from "#adapters/inventory/port.ts";
import type { Powers } from "#adapters/power/port.ts";
import { type BmcIdentity, type Clock, DeviceError, type Drill, type Settings, UnsupportedError } from "#events";
import { describeHardware, type ForceOffWish, whyLapsed } from "../rules/drill.ts";
import { orderQuestion } from "../rules/journals.ts";
import type { OutletIds } from "../rules/mains.ts";
import type { ChildRuns } from "./child-runs.ts";

/** Records the drills that machines have passed. */
export interface Drills {
  pass(machine: string, drill: Omit<Drill, "at">): Promise<void>;
  /** The last drill that the machine has passed. */
  of(machine: string): Promise<Omit<Drill, "at"> | undefined>;
  /** Discards what the drill proved about the machine's outlets, because a later observation contradicts it. */
  forgetOutlets(machine: string): Promise<void>;
  /**
   * Records that the machine could not be forced off, which invalidates its drill. If the machine has no drill yet, the failure is stored
   * with the result of the graceful power cycle, `graceful`.
   */
  failForceOff(machine: string, graceful?: Omit<Drill, "at">): Promise<void>;
}

/** A drill without its proof of the outlets. */
export const withoutOutlets = <Passed extends Partial<Drill>>({ outlets: _, startsWithMains: __, ...rest }: Passed) => rest;

export const createDrills = (settings: Settings, clock: Clock): Drills => ({
  async pass(machine, drill) {
    // A graceful cycle does not show that a forced power-off works again.
    const stillFails = drill.forceOff === undefined && (await settings.drill(machine))?.forceOff === "failed";
    await settings.setDrill(machine, { ...drill, ...(stillFails && { forceOff: "failed" }), at: new Date(clock.now()).toISOString() });
  },
  of: (machine) => settings.drill(machine),
  async forgetOutlets(machine) {
    const drill = await settings.drill(machine);
    if (drill?.outlets) await settings.setDrill(machine, withoutOutlets(drill));
  },
  async failForceOff(machine, graceful) {
    const drill = (await settings.drill(machine)) ?? (graceful && { ...graceful, at: new Date(clock.now()).toISOString() });
    if (drill) await settings.setDrill(machine, { ...drill, forceOff: "failed" });
  },
});

/** The hardware that a drill is valid for: the identity that the BMC reports, the BMC's firmware version, and the BMC's address. */
export async function hardwareOf(
  machine: string,
  ports: { readonly inventory: Inventory; readonly power: Powers },
  signal?: AbortSignal,
): Promise<Readonly<Record<string, string>>> {
  return describeHardware(await ports.power.of(machine).identity(signal), ports.inventory.machine(machine).bmc);
}

/** Why a machine's drill is not valid: it has passed none, or it has changed since. `undefined` if the drill is valid. */
export async function drillLapsed(
  machine: string,
  settings: Settings,
  ports: { readonly inventory: Inventory; readonly power: Powers; readonly cluster: Cluster },
  identityOf = (name: string): Promise<BmcIdentity> => ports.power.of(name).identity(),
): Promise<string | undefined> {
  const drill = await settings.drill(machine);
  return whyLapsed(ports.inventory.machine(machine), drill, drill && (await identityNow(() => identityOf(machine))), !ports.cluster.absent);
}

async function identityNow(read: () => Promise<BmcIdentity>): Promise<BmcIdentity | undefined> {
  try {
    return await read();
  } catch (error) {
    if (error instanceof DeviceError || error instanceof UnsupportedError) return undefined;
    throw error;
  }
}

/** The plan that an operator approves for the drills of several machines. */
export type DrillPlan = {
  readonly order: readonly PlannedDrill[];
  /** The reason why each skipped machine is left out, by machine name. */
  readonly left: Readonly<Record<string, string>>;
  /** Set if any machine is forced off. */
  readonly forceOff?: ForceOffWish;
};

/** One drill of a plan. For a machine with outlets, it includes the outlets and the risks that need approval. */
export type PlannedDrill = {
  readonly machine: string;
  readonly outlets?: OutletIds;
  readonly concerns?: readonly string[];
  readonly forceOff?: true;
};

/** The names of the steps in which `drill-each` asks for approval and starts each drill. */
export const drillAgreement = {
  function: "drill-each",
  asked: orderQuestion,
  emitted: (machine: string): string => `drill ${machine}`,
} as const;

/** The drill that an operator approved for this machine, if an open run of `drill-each` emitted the event. */
export async function agreedDrill(
  event: { readonly source: string; readonly id: string },
  machine: string,
  childRuns: Pick<ChildRuns, "agreed">,
): Promise<PlannedDrill | undefined> {
  const plan = await childRuns.agreed(event, { ...drillAgreement, emitted: drillAgreement.emitted(machine) });
  return (plan as DrillPlan | undefined)?.order.find((one) => one.machine === machine);
}
