import { createOutlets, type OpenOutlet } from "#adapters/power/mains/outlets.ts";
import type { Mains } from "#adapters/power/mains/port.ts";
import type { Clock } from "#events";
import type { MachineConfig } from "./schema.ts";

/** The outlets of all machines, with the settings of their devices. */
export interface OpenMains extends Mains {
  outlets(machine: string): readonly OpenOutlet[];
}

/** Opens the outlets of every machine. Sends nothing, and keeps no connection. */
export function createMains(options: {
  machines: readonly Pick<MachineConfig, "name" | "mains">[];
  clock: Clock;
  timeoutMs?: number;
}): OpenMains {
  const open = createOutlets(options);
  const fed = new Map(
    options.machines.flatMap(({ mains, name }) => (mains ? [[name, mains.map((outlet) => open(name, outlet))] as const] : [])),
  );
  return { outlets: (machine) => fed.get(machine) ?? [] };
}
