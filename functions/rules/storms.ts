import type { Machine } from "#adapters/inventory/port.ts";
import type { Storm } from "#events";

/**
 * Which of the machines that should be on are lost now. Machines that are held, quarantined or meant to be off are in neither list, except
 * quarantined ones that `readOutage` is told to count.
 */
export interface Outage {
  readonly meant: readonly Machine[];
  readonly lost: readonly Machine[];
}

/** Something that several lost machines have in common. */
export interface Shared {
  /** `switch:tor-1`, `rack r7`, `pool gpu`. */
  readonly what: string;
  readonly lost: number;
  readonly of: number;
}

/** What most of the lost machines share, but not all machines. What explains most of the outage comes first. */
export function inCommon({ lost, meant }: Outage): readonly Shared[] {
  const traits = ({ domains, pool, rack }: Machine) => [...domains, ...(rack === undefined ? [] : [`rack ${rack}`]), `pool ${pool}`];
  const count = (machines: readonly Machine[]) => {
    const counted = new Map<string, number>();
    for (const trait of machines.flatMap(traits)) counted.set(trait, (counted.get(trait) ?? 0) + 1);
    return counted;
  };
  const all = count(meant);
  return [...count(lost)]
    .map(([what, lostOfIt]) => ({ what, lost: lostOfIt, of: all.get(what) ?? lostOfIt }))
    .filter((one) => one.lost > 1 && one.lost * 2 > lost.length && one.of < meant.length)
    .toSorted((a, b) => b.lost - a.lost || a.of - b.of)
    .slice(0, 3);
}

export interface StormLimits {
  /** Share of a group that may be lost at once, 0 to 1. One lost machine is always allowed. */
  readonly share: number;
  /** How many machines of the fleet may be lost at once, however large the fleet is. */
  readonly most: number;
  /** Machines that are lost within this time of each other belong together: one is recovered first. */
  readonly windowMs: number;
  /** For how long after a storm no recovery begins. */
  readonly cooldownMs: number;
}

/** The group of all machines. */
export const fleet = "the fleet";

/**
 * The groups that have lost more machines than allowed: the whole fleet, or the machines of one failure domain, such as a switch.
 *
 * @param more judges each group as if it had lost this many more machines
 */
export function stormsIn({ lost, meant }: Outage, limits: Pick<StormLimits, "most" | "share">, more: 0 | 1 = 0): readonly string[] {
  // One lost machine is always allowed.
  if (lost.length + more < 2) return [];
  const [sizes, losses] = [countByGroup(meant), countByGroup(lost)];
  return [...losses].flatMap(([group, count]) => (count + more > maxLost(group, sizes.get(group) ?? 0, limits) ? [group] : []));
}

/** How many machines of a group of this size may fail at once without a storm. */
export const maxLost = (group: string, size: number, { most, share }: Pick<StormLimits, "most" | "share">): number =>
  Math.max(1, Math.min(share * size, group === fleet ? most : Number.POSITIVE_INFINITY));

function countByGroup(machines: readonly Machine[]): ReadonlyMap<string, number> {
  const counts = new Map([[fleet, machines.length]]);
  for (const { domains } of machines) for (const domain of domains) counts.set(domain, (counts.get(domain) ?? 0) + 1);
  return counts;
}

/** Updates the list of storms: keeps earlier storms until their cooldown is over, and adds the groups that are in a storm now. */
export function nextStorms(before: readonly Storm[], groups: readonly string[], now: number, cooldownMs: number): readonly Storm[] {
  if (before.length === 0 && groups.length === 0) return [];
  const at = new Date(now).toISOString();
  const remaining = before.flatMap((storm): Storm[] => {
    const { calm, group, since } = storm;
    if (groups.includes(group)) return [{ group, since }];
    if (calm === undefined) return [{ group, since, calm: at }];
    return now - Date.parse(calm) < cooldownMs ? [storm] : [];
  });
  const begun = groups.filter((group) => !before.some((storm) => storm.group === group));
  return [...remaining, ...begun.map((group) => ({ group, since: at }))];
}
