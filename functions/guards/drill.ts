import type { Cluster } from "#adapters/cluster/port.ts";
import type { Inventory, Machine } from "#adapters/inventory/port.ts";
import type { Powers } from "#adapters/power/port.ts";
import { type BmcIdentity, DeviceError, type Drill, type Settings, UnsupportedError } from "#events";
import { describeHardware } from "../drills.ts";
import { isCutByOutlets, whyUnproven } from "../rules/mains.ts";

/** Why a machine's drill is not valid: it has passed none, or it has changed since. `undefined` if the drill is valid. */
export async function drillLapsed(
  machine: string,
  settings: Settings,
  ports: { readonly inventory: Inventory; readonly power: Powers; readonly cluster: Cluster },
): Promise<string | undefined> {
  const drill = await settings.drill(machine);
  return whyLapsed(ports.inventory.machine(machine), drill, drill && (await identityNow(machine, ports.power)), !ports.cluster.absent);
}

/**
 * Like `drillLapsed`, for facts that are known.
 *
 * @param identity `undefined` if the BMC does not answer. That proves no change: other guards decide what may be done without a BMC
 */
export function whyLapsed(
  machine: Machine,
  drill: Drill | undefined,
  identity: BmcIdentity | undefined,
  hasCluster = true,
): string | undefined {
  const { bmc, gpus, mains, name } = machine;
  if (!drill) return bmc || mains ? `it has not passed a drill: lightsout drill ${name}` : "it has no BMC, so it can pass no drill";
  if (drill.withoutCluster && hasCluster)
    return `it passed its drill without a cluster, so no Node was seen to return: lightsout drill ${name}`;
  if (drill.gpus !== gpus) return `it had ${drill.gpus} GPUs at its drill, but the inventory now says ${gpus}: lightsout drill ${name}`;
  const unproven = isCutByOutlets(machine) ? whyUnproven(machine, drill) : undefined;
  if (unproven !== undefined) return `${unproven}: lightsout drill ${name}`;
  if (!identity) return undefined;
  const now = describeHardware(identity, bmc);
  const changed = Object.keys({ ...drill.hardware, ...now }).find((key) => drill.hardware[key] !== now[key]);
  if (changed === undefined) return undefined;
  return `its ${changed} was ${drill.hardware[changed] ?? "unknown"} at its drill, but is ${now[changed] ?? "unknown"} now: lightsout drill ${name}`;
}

async function identityNow(machine: string, power: Powers): Promise<BmcIdentity | undefined> {
  try {
    return await power.of(machine).identity();
  } catch (error) {
    if (error instanceof DeviceError || error instanceof UnsupportedError) return undefined;
    throw error;
  }
}
