import type { Machine } from "#adapters/inventory/port.ts";
import type { Drill } from "#events";
import { wakesOnly } from "./ways.ts";

/** The outlets of a machine by name, each with the id of its plug or PDU; `null` if that is not known. */
export type OutletIds = NonNullable<Drill["outlets"]>;
type Drilled = Pick<Drill, "outlets" | "startsWithMains"> | undefined;

/** Whether only its outlets can cut the machine's power: it has no BMC, or one that can only switch it on. */
export const isCutByOutlets = ({ bmc, mains }: Pick<Machine, "bmc" | "mains">): boolean =>
  mains !== undefined && (!bmc || wakesOnly({ bmc }));

/** Whether the machine has outlets but no BMC. Such a machine counts as on while its outlets are on. */
export const hasOnlyOutlets = ({ bmc, mains }: Pick<Machine, "bmc" | "mains">): boolean => mains !== undefined && !bmc;

/** Describes the first outlet whose plug or PDU has changed since the drill; `undefined` if none has. */
export function replacedDevice(drill: Drilled, ids: OutletIds): string | undefined {
  const [name, id] = Object.entries(ids).find(([name, id]) => id !== null && (drill?.outlets?.[name] ?? id) !== id) ?? [];
  return name && `${name} was the device ${drill?.outlets?.[name]} at its drill, but is ${id} now`;
}

/**
 * Why it is not proven that exactly these outlets feed the machine; `undefined` if the machine's drill proves it. An outlet cannot identify
 * its machine, so only a drill ties the two together.
 */
export function whyUnproven(
  { mains = [], name }: Pick<Machine, "mains" | "name">,
  drill: Drilled,
  ids: OutletIds = {},
): string | undefined {
  const now = mains.map((outlet) => outlet.name).toSorted();
  const then = Object.keys(drill?.outlets ?? {}).toSorted();
  if (then.length === 0) return `no drill has shown that ${name} is fed by ${now.join(" and ")} alone, and starts again when mains return`;
  if (now.join() !== then.join()) return `its outlets were ${then.join(" and ")} at its drill, but are ${now.join(" and ")} now`;
  return replacedDevice(drill, ids);
}

/** The risks that an operator must approve before the machine's outlets are turned off. */
export const concernsOf = (machine: Machine, drill: Drilled, ids: OutletIds): string[] =>
  [isCutByOutlets(machine) ? [] : "its outlets cut the machine and its BMC", whyUnproven(machine, drill, ids) ?? []].flat();
