// Every call of the server returns new copies. Functions compare machines with `===`, so the child keeps the first copy of each.
import type { Inventory, Machine } from "#adapters/inventory/port.ts";

interface Kept {
  readonly inventoryId: number;
  readonly byName: Map<string, Machine>;
  /** Thousands of machines take long to copy, and the server does nothing else meanwhile. */
  list?: readonly Machine[];
}

let latest: Kept | undefined;

/** @param inventoryId changes with the inventory */
export function withKeptMachines(inventory: Inventory, inventoryId: number): Inventory {
  const kept: Kept = latest?.inventoryId === inventoryId ? latest : { inventoryId, byName: new Map() };
  latest = kept;
  const keep = (copy: Machine): Machine => {
    const machine = kept.byName.get(copy.name) ?? copy;
    kept.byName.set(machine.name, machine);
    return machine;
  };
  return {
    ...inventory,
    machines() {
      kept.list ??= Object.freeze(inventory.machines().map(keep));
      return kept.list;
    },
    hypervisors: () => (inventory.hypervisors?.() ?? []).map(keep),
    machine: (name) => keep(inventory.machine(name)),
    byNode(node) {
      const machine = inventory.byNode(node);
      return machine && keep(machine);
    },
  };
}
