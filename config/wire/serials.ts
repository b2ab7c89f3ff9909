import type { Inventory } from "#adapters/inventory/port.ts";
import type { Powers } from "#adapters/power/port.ts";
import { type BmcIdentity, type EventStore, powerRecord } from "#events";
import { vouchedSerials } from "#functions/shared/rules/identity.ts";

/** Every serial of a machine, as its own BMC reports them. Empty if they are not known. */
export type SerialsOf = (machine: string) => Promise<readonly string[]>;

/** The firmware of a machine that boots waits for the boot server, and the boot server for this. */
const withinMs = 8000;

/**
 * Asks the BMC of a machine for its serials, once. They are needed where the machine reports another one than the inventory has: a Dell's
 * service tag, say, and not the serial of its board. If the BMC is silent, its last answer in the store counts.
 */
export function createSerialsOf(inventory: Inventory, powers: Powers, store?: Pick<EventStore, "kv">): SerialsOf {
  const known = new Map<string, readonly string[]>();
  const stored = async (machine: string): Promise<BmcIdentity | undefined> =>
    store && (await powerRecord.get(store, machine))?.bmc?.identity;
  return async (name) => {
    const machine = inventory.machine(name);
    if (!machine.bmc || known.has(name)) return known.get(name) ?? [];
    try {
      const serials = vouchedSerials(machine, await powers.of(name, "to-show").identity(AbortSignal.timeout(withinMs)));
      known.set(name, serials);
      return serials;
    } catch {
      const last = await stored(name).catch(() => undefined);
      return last ? vouchedSerials(machine, last) : [];
    }
  };
}
