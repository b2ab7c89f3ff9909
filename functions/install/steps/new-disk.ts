import type { TalosDisk } from "#adapters/os/port.ts";
import { DeviceError, RefusedError } from "#events";
import type { Ports } from "../../shared/define/define.ts";
import { isDisk } from "../../shared/rules/disks.ts";
import { hasBmcThatCuts } from "../../shared/rules/ladder.ts";
import { type DiskPlan, planDisks, requireAgreed } from "./disks.ts";
import { planReset, uniqueIdentity } from "./reset-plan.ts";

// A machine with a new boot disk runs Talos from memory, and installs itself when it gets a configuration. So its rebuild needs neither a
// power method nor network boot.

/** A partition table without partitions counts as empty, because some disks are sold with one. */
const isEmpty = ({ signatures }: TalosDisk): boolean => signatures.every(({ foreign, label }) => !foreign && label === undefined);

/** Whether the machine is in maintenance mode, has no Talos on any disk, and its declared disk is empty. */
async function waitsWithEmptyDisk(machine: string, ports: Ports, signal: AbortSignal): Promise<boolean> {
  const talos = ports.talos.of(machine);
  const { disk: declared } = ports.configs.declared(machine);
  if (!declared || (await talos.presence(signal)).is !== "maintenance") return false;
  const disks = await talos.maintenance.disks(signal);
  return !disks.some(({ system }) => system) && disks.some((disk) => isDisk(disk, declared) && isEmpty(disk));
}

const requireIdentity = async (machine: string, ports: Ports, signal: AbortSignal): Promise<unknown> =>
  uniqueIdentity(machine, await ports.talos.of(machine).maintenance.system(signal), ports, signal);

/** Plans the installation on a new boot disk. Returns `undefined` if the machine needs another kind of rebuild. */
export async function planNewDisk(machine: string, ports: Ports, signal: AbortSignal): Promise<DiskPlan | undefined> {
  try {
    if (!(await waitsWithEmptyDisk(machine, ports, signal))) return undefined;
    await requireIdentity(machine, ports, signal);
  } catch (error) {
    // A rebuild through the BMC restarts the machine, and has its own checks of the identity and the disks.
    const isUnverified = error instanceof RefusedError || error instanceof DeviceError;
    if (isUnverified && hasBmcThatCuts(ports.inventory.machine(machine))) return undefined;
    throw error;
  }
  return { ...(await planDisks(machine, ports, signal)), isNewDisk: true };
}

/**
 * Refuses unless the machine still matches the approved plan, for any kind of rebuild. Returns its disks as they are now.
 *
 * @param at where the machine answers after a network boot, if not at its usual address
 */
export async function requireStillAgreed(
  machine: string,
  agreed: DiskPlan,
  ports: Ports,
  signal: AbortSignal,
  at?: string,
): Promise<DiskPlan> {
  if (agreed.reset) return planReset(machine, ports, signal, agreed);
  const now = await requireAgreed(machine, agreed, ports, signal, at);
  if (!agreed.isNewDisk) return now;
  if (!(await waitsWithEmptyDisk(machine, ports, signal)))
    throw new RefusedError(`${machine} is no longer in maintenance mode with an empty disk`, {
      code: "LO_DISK",
      hint: "Nothing was installed. Check its console, and repeat the command",
    });
  await requireIdentity(machine, ports, signal);
  return { ...now, isNewDisk: true };
}

/** The first sentences of the approval request for a new boot disk. */
export const newDiskSentences = (machine: string, role: string, { version, wiped }: DiskPlan): string[] => [
  `${machine} (${role}) is in maintenance mode, and has no Talos on disk. Install Talos ${version} on ${wiped}?`,
  "If you have not replaced or wiped its boot disk, decline and check that the old disk is connected.",
];
