// Only new power readings show whether several late VMs are one failure, that of their host. The next poll would come too late.
import type { Inventory } from "#adapters/inventory/port.ts";
import { bucketCopy, powerRecord, type Round, type RuntimeContext, withinOr } from "#events";
import type { Lease } from "../../shared/fleet/leases.ts";
import { isVm } from "../../shared/rules/ways.ts";

/** Reads a machine's power, and stores the result. */
export type ReadPower = (machine: string, signal: AbortSignal) => Promise<void>;

/** No host has more VMs, so a larger failure is a mass failure anyway. */
const maxReadings = 256;
const readingMs = 15_000;

/** Returns a function that starts reading the late VMs and their neighbours. It holds all late leases back until those readings have ended. */
export function createLateVms(
  { clock, picture }: Pick<RuntimeContext, "clock" | "picture">,
  inventory: Inventory,
  readPower: ReadPower,
): (late: readonly Lease[], round: Round) => Promise<readonly Lease[]> {
  const reading = new Set<string>();
  const held: Lease[] = [];

  const unreadAround = async (vms: readonly string[]): Promise<string[]> => {
    const seen = await bucketCopy(picture, "seen");
    const hosts = new Set(vms.map((vm) => powerRecord.in(seen, vm)?.host?.id));
    return [...powerRecord.allIn(seen)].flatMap(({ host, machine, silent }) => (host && hosts.has(host.id) && !silent ? machine : []));
  };

  return async (late, { track, wake }) => {
    for (const lease of late) held.push(lease);
    const vms = late.map(({ machine }) => machine).filter((machine) => isVm(inventory.machine(machine)));
    for (const vm of vms.length > 0 ? await unreadAround(vms) : []) {
      if (reading.has(vm) || reading.size >= maxReadings || !inventory.has(vm)) continue;
      reading.add(vm);
      const read = track("power", (signal) => readPower(vm, signal));
      void withinOr(clock, readingMs, read, undefined).then(() => {
        reading.delete(vm);
        if (reading.size === 0) wake();
      });
    }
    return reading.size === 0 ? held.splice(0) : [];
  };
}
