import type { NodeView } from "#adapters/cluster/port.ts";
import type { Inventory, Machine } from "#adapters/inventory/port.ts";
import { filterAsync, holdsCovering, isAsleep, type LedgerEntry, type RuntimeContext, readsOff } from "#events";
import { leftAlone } from "./restrictions.ts";
import { disrupts, recovers } from "./rules/acts.ts";
import { annotationText } from "./rules/holds.ts";
import type { Outage } from "./rules/storms.ts";

/** What `readOutage` reads from. */
export type OutageSources = Pick<RuntimeContext, "claims" | "clock" | "ledger" | "settings" | "specs"> & { readonly inventory: Inventory };

/**
 * Judges the cluster as it is now: a machine is lost when its Node is Unknown and no run, other than a recovery, has taken it down. If
 * fewer than `atLeast` Nodes are Unknown, nothing more is read. If fewer are lost, `meant` is empty.
 *
 * @param atLeast how many Nodes must be Unknown
 * @param counts whether to count a quarantined machine whose Node is Unknown; by default none is counted
 */
export async function readOutage(
  nodes: readonly NodeView[],
  sources: OutageSources,
  atLeast: number,
  counts: (entry: LedgerEntry) => Promise<boolean> = async () => false,
): Promise<Outage> {
  const { clock, inventory, ledger, settings } = sources;
  // This runs every few seconds, and usually no machine is lost.
  const unknown = nodes.filter(({ machine, ready }) => ready === "unknown" && machine !== undefined);
  if (unknown.length < atLeast) return { meant: [], lost: [] };
  const [entries, holds] = await Promise.all([ledger.all(), settings.holds(clock.now())]);
  const entryOf = new Map<string, LedgerEntry>();
  for (const entry of entries) entryOf.set(entry.machine, entry);
  const quarantined = unknown
    .map(({ machine = "" }) => entryOf.get(machine))
    .filter((entry): entry is LedgerEntry => entry?.quarantine !== undefined);
  for (const { quarantine: _, ...rest } of await filterAsync(quarantined, counts)) entryOf.set(rest.machine, rest);
  const now = clock.now();
  const meantAmong = (some: readonly NodeView[]): Machine[] => {
    const found: Machine[] = [];
    for (const node of some) {
      if (node.machine === undefined || !inventory.has(node.machine)) continue;
      const machine = inventory.machine(node.machine);
      const [hold] = holdsCovering(holds, machine);
      const entry = entryOf.get(machine.name);
      if (!isAsleep(entry) && leftAlone({ hold, annotated: annotationText(node.hold, now), entry }) === undefined) found.push(machine);
    }
    return found;
  };
  const gone = await filterAsync(meantAmong(unknown), async ({ name }) => !(await isTakenAway(name, sources)));
  const lost = inOrderOf(inventory, gone);
  return { meant: lost.length < atLeast ? [] : meantAmong(nodes), lost };
}

function inOrderOf(inventory: Inventory, machines: readonly Machine[]): readonly Machine[] {
  if (machines.length < 2) return machines;
  const names = new Set(machines.map(({ name }) => name));
  return inventory.machines().filter(({ name }) => names.has(name));
}

/** For this long, a machine whose recovery failed counts as a sign of a broken network. */
const failedMs = 3_600_000;

/**
 * The part of the outage that a broken network may have caused, which is what makes a storm.
 *
 * A machine whose BMC reads Off has lost its power, not its network, so it does not count as lost. Otherwise several such machines would
 * make a storm, and the storm would keep Lightsout from switching them on.
 *
 * A quarantined machine counts for an hour: its recovery may have failed because of the network, and then the next machine would be
 * power-cycled for nothing. After that hour it counts only if it came back and was lost again.
 */
export async function readCutOff(
  nodes: readonly NodeView[],
  sources: OutageSources & Pick<RuntimeContext, "incidents" | "store">,
): Promise<Outage> {
  const { clock, incidents } = sources;
  const outage = await readOutage(nodes, sources, 2, async ({ machine, quarantine }) => {
    const since = Date.parse(quarantine?.since ?? "");
    if (clock.now() - since < failedMs) return true;
    const incident = await incidents.of(machine);
    return incident?.state === "open" && incident.openedAt > since;
  });
  if (outage.lost.length === 0) return outage;
  return { ...outage, lost: await filterAsync(outage.lost, async ({ name }) => !(await readsOff(sources.store, name))) };
}

/** Whether the machine is claimed by a run, other than a recovery, that may have switched it off. */
async function isTakenAway(machine: string, { claims, specs }: OutageSources): Promise<boolean> {
  const holder = await claims.holder(machine);
  const spec = specs.find(({ id }) => id === holder?.function);
  return spec !== undefined && !recovers({ function: spec }) && spec.acts.some((verb) => disrupts({ verb }));
}
