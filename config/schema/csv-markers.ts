import type { Column } from "./csv-columns.ts";

// Cells that say that there is no value.

/** What programs write for no value: Nautobot, databases, Python, R and JavaScript, and the dash of a table. */
const nothing = /^(NoObject|NULL|\\N|\(null\)|<null>|<nil>|<none>|<NA>|None|NaN|nan|N\/A|undefined|[–—])$/;
/** What people write where they know no value. Elsewhere these words may mean something, as in `bmc.kind: none`. */
const unknown = /^(null|nil|none|n\.?a\.?|n\/a|tb[acd]|todo|unknown|unassigned|not set|\(none\)|\(blank\)|-+|\?+)$/i;
const identifying = /^(uuid|serial|macs|rack|domains|address|node|pool|watts|bmc\.address|talos\.disk\.\w+)$/;

export const isProgramMarker = (text: string): boolean => nothing.test(text);

export function isMarker(text: string, { kind, name }: Column): boolean {
  if (nothing.test(text)) return true;
  if (kind === "entry") return false;
  if (name.endsWith("address") && /^dhcp$/i.test(text)) return true;
  if (!unknown.test(text)) return false;
  // A rack in a grid may be NA, and a pool may have any name.
  if ((name === "rack" && text === "NA") || (name === "pool" && /^(?!null|tbd)[a-z]+$/.test(text))) return false;
  return identifying.test(name) || /^(null|n\/a|-+)$/i.test(text);
}

/** Whether a marker is also a valid value of its column. A leading apostrophe then makes it one. */
export const canBeName = (text: string, { kind, name }: Column): boolean =>
  /^[a-z]+$/i.test(text) && (kind === "entry" || /(^|\.)(rack|pool|node|domains|address|user)$/.test(name));

/** Markers that sites use as names, and that releases before 0.4.0 read as names. */
export const isLikelyName = (text: string, { name }: Column): boolean =>
  (name === "rack" && /^(na|unassigned)$/i.test(text)) || (name === "pool" && text === "tbd");
