import type { NodeView } from "#adapters/cluster/port.ts";
import type { Inventory, Machine } from "#adapters/inventory/port.ts";
import { covers, filterAsync, isAsleep, type LedgerEntry, type RuntimeContext, readsOff } from "#events";
import { leftAlone } from "./restrictions.ts";
import { disrupts, recovers } from "./rules/acts.ts";
import { annotationText } from "./rules/holds.ts";
import type { Outage } from "./rules/storms.ts";

/** What `readOutage` reads from. */
export type OutageSources = Pick<RuntimeContext, "claims" | "clock" | "ledger" | "settings" | "specs"> & { readonly inventory: Inventory };

/**
 * Judges the cluster as it is now: a machine is lost when its Node is Unknown and no run has taken it down for a reason other than
 * recovery. If fewer than `atLeast` Nodes are Unknown, nothing more is read.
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
  if (nodes.filter(({ machine, ready }) => machine !== undefined && ready === "unknown").length < atLeast) return { meant: [], lost: [] };
  const nodeOf = new Map(nodes.map((node) => [node.machine, node]));
  const [entries, holds] = await Promise.all([ledger.all(), settings.holds(clock.now())]);
  const entryOf = new Map(entries.map((entry) => [entry.machine, entry]));
  const quarantined = entries.filter(({ machine, quarantine }) => quarantine && nodeOf.get(machine)?.ready === "unknown");
  for (const { quarantine: _, ...rest } of await filterAsync(quarantined, counts)) entryOf.set(rest.machine, rest);
  const meant = inventory.machines().filter((machine) => {
    const node = nodeOf.get(machine.name);
    const annotated = annotationText(node?.hold, clock.now());
    const hold = holds.find((one) => covers(one, machine));
    const entry = entryOf.get(machine.name);
    return node && !isAsleep(entry) && leftAlone({ hold, annotated, entry }) === undefined;
  });
  const isQuarantined = ({ name }: Machine) => (entryOf.get(name)?.quarantine ? 1 : 0);
  const gone = meant
    .filter(({ name }) => nodeOf.get(name)?.ready === "unknown")
    // People are advised to recover the first machine of the list, so quarantined ones come last.
    .toSorted((one, other) => isQuarantined(one) - isQuarantined(other));
  return { meant, lost: await filterAsync(gone, async ({ name }) => !(await isTakenAway(name, sources))) };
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
  return { ...outage, lost: await filterAsync(outage.lost, async ({ name }) => !(await readsOff(sources.store, name))) };
}

/** Whether the machine is claimed by a run, other than a recovery, that may have switched it off. */
async function isTakenAway(machine: string, { claims, specs }: OutageSources): Promise<boolean> {
  const holder = await claims.holder(machine);
  const spec = specs.find(({ id }) => id === holder?.function);
  return spec !== undefined && !recovers({ function: spec }) && spec.acts.some((verb) => disrupts({ verb }));
}
