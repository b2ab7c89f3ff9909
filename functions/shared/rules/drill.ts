import type { Machine } from "#adapters/inventory/port.ts";
import type { BmcIdentity, Drill } from "#events";
import { isCutByOutlets, whyUnproven } from "./mains.ts";
import { cannotBeCut } from "./ways.ts";

/** Which machines a drill forces off: all, or only those for which a forced power-off is safe. */
export type ForceOffWish = true | "if-safe";

/** Like `hardwareOf`, for an identity that was read before. */
export function describeHardware(
  { uuids, serial, firmware, configured }: BmcIdentity,
  bmc: Machine["bmc"],
): Readonly<Record<string, string>> {
  const address = bmc && `${bmc.address}${bmc.port === undefined ? "" : `:${bmc.port}`}`;
  const parts = { uuid: uuids[0], serial, firmware, address, target: configured };
  return Object.fromEntries(Object.entries(parts).flatMap(([key, value]) => (value === undefined ? [] : [[key, value]])));
}

/** Whether only a drill with `--force-off` makes the machine's drill valid again. A drill without it may skip the forced power-off. */
export const needsForcedDrill = (machine: Machine, drill: Drill | undefined): boolean =>
  drill?.forceOff === "failed" && !cannotBeCut(machine);

/**
 * Like `drillLapsed`, for facts that were already read.
 *
 * @param identity `undefined` if the BMC does not respond. That is no proof of a change, and other guards decide what is allowed without a
 * BMC
 */
export function whyLapsed(
  machine: Machine,
  drill: Drill | undefined,
  identity: BmcIdentity | undefined,
  hasCluster = true,
): string | undefined {
  const { bmc, gpus, mains, name } = machine;
  if (!drill) return bmc || mains ? `it has not passed a drill: lightsout drill ${name}` : "it has no BMC, so it can pass no drill";
  const isForced = needsForcedDrill(machine, drill);
  if (drill.voided) return `its mainboard was replaced after its drill: lightsout drill ${name}${isForced ? " --force-off" : ""}`;
  if (isForced) return `a drill could not force it off: lightsout drill ${name} --force-off`;
  if (drill.withoutCluster && hasCluster && !machine.hypervisor)
    return `it passed its drill without a cluster, so no Node was seen to return: lightsout drill ${name}`;
  if (drill.gpus !== gpus) return `it had ${drill.gpus} GPUs at its drill, but the inventory now says ${gpus}: lightsout drill ${name}`;
  const unproven = isCutByOutlets(machine) ? whyUnproven(machine, drill) : undefined;
  if (unproven !== undefined) return `${unproven}: lightsout drill ${name}`;
  if (!identity) return undefined;
  // A BMC may report several serials in any order, so compare the one that the drill recorded.
  const serial = [identity.otherSerials ?? [], identity.sharedSerials ?? []].flat().find((one) => one === drill.hardware.serial);
  const now = describeHardware({ ...identity, ...(serial !== undefined && { serial }) }, bmc);
  const changed = Object.keys({ ...drill.hardware, ...now }).find((key) => drill.hardware[key] !== now[key]);
  if (changed === undefined) return undefined;
  return `its ${changed} was ${drill.hardware[changed] ?? "unknown"} at its drill, but is ${now[changed] ?? "unknown"} now: lightsout drill ${name}`;
}
