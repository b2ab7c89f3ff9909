import type { Entry } from "#events";
import { outletListPrefix } from "../rules/journals.ts";

/** The names of the outlets that a run has listed in order to switch them. */
function outletsIn(journal: readonly Entry[]): ReadonlySet<unknown> {
  const lists = journal.map((entry) => entry.is === "done" && entry.step.includes(outletListPrefix) && entry.result);
  return new Set(lists.flatMap((list) => (Array.isArray(list) ? list : [])));
}

/**
 * An outlet's name for a title. The stored name, such as `apc 10.0.30.2 outlet 5`, starts with its driver, which is left out. So is the
 * device if the run switches only this outlet; the two outlets of one machine often have the same number on different devices.
 */
export function outletLabel(name: string, journal: readonly Entry[]): string {
  const [, device, number] = /^\S+ (.+?)(?: outlet (\S+))?$/.exec(name) ?? [];
  if (device === undefined) return name;
  const outlets = outletsIn(journal);
  const label = number === undefined ? "the outlet" : `outlet ${number}`;
  return outlets.size === 1 && outlets.has(name) ? label : `${label} of ${device}`;
}
