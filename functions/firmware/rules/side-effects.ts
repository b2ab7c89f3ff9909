import type { BiosSettings } from "#adapters/power/firmware/port.ts";
import type { Update } from "../../shared/rules/firmware/change.ts";

/** A BIOS setting that an update has changed, by its name in the new BIOS. */
export type SideEffect = { readonly name: string; readonly from: BiosSettings[string]; readonly to: BiosSettings[string] };

/** A setting's name without its numeric suffix. Supermicro appends a number to each name, which may change with the BIOS version. */
const stemOf = (name: string): string => name.replace(/_[0-9A-F]{4}$/, "");

/** Matches the names of settings that hold a version, but not words such as "Inversions". */
const versionNames = /(?<![a-z])version|Version|VERSION|[Rr]evision|[Mm]icrocode|(Build|Release)_?Date/;

function isVersion({ from, name, to }: SideEffect, update: Pick<Update, "from" | "to">): boolean {
  const before = String(from);
  const after = String(to);
  return (versionNames.test(name) && /\d/.test(after)) || (before.includes(update.from) && after.includes(update.to));
}

/** The undeclared settings that have another value after an update. Versions, new settings and removed ones do not count. */
export function findSideEffects(
  before: BiosSettings,
  after: BiosSettings,
  declared: BiosSettings,
  update: Pick<Update, "from" | "to">,
): SideEffect[] {
  const onlyIn = (one: BiosSettings, other: BiosSettings): Map<string, string[]> =>
    Map.groupBy(
      Object.keys(one).filter((name) => !Object.hasOwn(other, name)),
      stemOf,
    );
  const removed = onlyIn(before, after);
  const added = onlyIn(after, before);
  const oldNameOf = (name: string): string => {
    const [old, ...others] = removed.get(stemOf(name)) ?? [];
    const isRenamed = old !== undefined && others.length === 0 && added.get(stemOf(name))?.length === 1;
    return isRenamed && !Object.hasOwn(before, name) ? old : name;
  };
  return Object.entries(after).flatMap(([name, to]) => {
    const from = before[oldNameOf(name)];
    if (from === undefined || String(from) === String(to) || Object.hasOwn(declared, name)) return [];
    return isVersion({ name, from, to }, update) ? [] : { name, from, to };
  });
}

/** Keeps the failure reason short. The step's result lists all side effects. */
const maxListed = 20;

export function sideEffectsText(effects: readonly SideEffect[]): string {
  const lines = effects.slice(0, maxListed).map(({ from, name, to }) => `${name}: ${from} → ${to}`);
  return `${lines.join(", ")}${effects.length > maxListed ? `, and ${effects.length - maxListed} more` : ""}`;
}
