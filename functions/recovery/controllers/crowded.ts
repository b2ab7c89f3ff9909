import type { NodeView } from "#adapters/cluster/port.ts";
import type { Inventory } from "#adapters/inventory/port.ts";
import type { BaseContext } from "#events";
import { withLateAsUnknown } from "../../shared/rules/recovery/evidence.ts";
import { fleet, type StormLimits, stormsIn } from "../../shared/rules/storms.ts";
import { fromPicture, readOutage, withFailureTimes } from "./outage.ts";

/**
 * Returns a test for whether a machine is one of too many with a late lease. Unlike the test for a mass failure, this one also counts
 * machines that are off, because all their pods would crowd onto the remaining machines.
 */
export async function findCrowded(
  nodes: readonly NodeView[],
  late: ReadonlySet<string>,
  { inventory, limits, runtime }: { readonly runtime: BaseContext; readonly inventory: Inventory; readonly limits: StormLimits },
): Promise<(machine: string) => boolean> {
  if (late.size < 2) return () => false;
  const expected = withLateAsUnknown(nodes, late);
  const sources = await fromPicture(runtime, inventory);
  const outage = await withFailureTimes(await readOutage(expected, sources), expected, sources, limits);
  const groups = new Set(stormsIn(outage, limits));
  return (machine) => [fleet, ...inventory.machine(machine).domains].some((group) => groups.has(group));
}
