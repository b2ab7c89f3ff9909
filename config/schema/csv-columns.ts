import { z } from "zod";
import { named, Refused, shown, value } from "#adapters/values.ts";
import { edits, nearest } from "#events";
import { writtenMachine } from "./machine.ts";

/** A key of a machine that fits into a cell. A map has a column for each of its keys, such as `talos.labels.example.com/gpu`. */
export interface Key {
  /** As a header names it. */
  readonly name: string;
  readonly path: readonly string[];
  /** A `section` does not fit into a cell. It is known so that its column is not skipped in silence. */
  readonly kind: "text" | "list" | "map" | "entry" | "section";
  /** Of a map whose entries have keys, such as `checks`. */
  readonly entryKeys?: readonly Key[];
  /** Releases up to 0.5.0 did not read its column, so their files may have anything there. */
  readonly isNew?: true;
}

/** A column that is read. */
export interface Column extends Key {
  /** Of several columns for one key, the lowest rank that has a value counts. It is 0 for a key's own name, and for one in `columns`. */
  readonly rank: number;
}

/** `columns` of the configuration: the key that a column holds, or `ignore`. */
export type ColumnNames = Readonly<Record<string, unknown>>;

/** What exports and people call our keys, the most exact name first. NetBox's "IP Address" is the IPv6 address if there are both. */
export const otherNames: Readonly<Record<string, string>> = {
  name: "hostname, device name, server name, machine name, node name, device, server, machine, host",
  serial: "serial number, serial no, system serial, system serial number, sn, service tag",
  uuid: "system uuid, smbios uuid",
  macs: "mac, mac address, mac addresses",
  address:
    "ipv4 address, primary ipv4, primary_ip4, primary_ip4__host, primary_ip4__address, ipv4, ip address, primary ip, ip, " +
    "ipv6 address, primary ipv6, primary_ip6, primary_ip6__host, primary_ip6__address, ipv6",
  rack: "rack__name",
  role: "role__name, device role",
  "bmc.address": "bmc ip, bmc ip address, oob ip, ipmi ip, ipmi address, idrac ip, idrac address, ilo ip, ilo address",
  "bmc.user": "bmc username",
  "talos.disk.serial": "disk serial",
  "talos.disk.wwid": "disk wwid",
};

/** Usual columns that are one letter away from a key, and mean something else. */
const lookalikes = new Set(["note", "code", "mode", "cpus", "racku", "rank", "net", "live"]);

/** Names that differ only in case, spaces and punctuation are the same: `BMC Address`, `bmc_address` and `bmc.address`. */
export const folded = (name: string): string => name.toLowerCase().replace(/[^\p{L}\p{N}]/gu, "");

/** How many outlets a line can have. The columns of the first are `mains.kind` and so on, those of the second `mains.2.kind`. */
const maxOutlets = 8;
export const outletColumn = (index: number): string => (index === 0 ? "mains" : `mains.${index + 1}`);

type Part = z.core.JSONSchema.BaseSchema;

const asNew = (key: Key): Key => ({ ...key, isNew: true });
const newOutletKeys = ["program", "plug", "options"];

/** All keys below a part of the schema. A key with a short form is a key itself, and one that may be a list stands for one item. */
function keysOf(part: Part, path: readonly string[] = []): readonly Key[] {
  const { additionalProperties: entry, anyOf, inOneWord, items, properties, type } = part;
  if (path.join() === "mains")
    return Array.from({ length: maxOutlets }, (_, index) => keysOf(anyOf?.[0] ?? {}, ["mains", String(index)]))
      .flat()
      .map((key) => (newOutletKeys.includes(key.path[2] ?? "") ? asNew(key) : key));
  const [first, index, ...rest] = path;
  const name = (first === "mains" ? [outletColumn(Number(index)), ...rest] : path).join(".");
  const item = anyOf?.find((form) => form.properties);
  if (item && anyOf?.some((form) => form.type === "array")) return keysOf(item, path).map(asNew);
  if (properties) {
    const below = Object.entries(properties).flatMap(([key, one]) => (typeof one === "object" ? keysOf(one, [...path, key]) : []));
    return inOneWord === undefined ? [{ name, path, kind: "section" }, ...below] : [{ name, path, kind: "text" }, ...below.map(asNew)];
  }
  if (type === "array") return [{ name, path, kind: typeof items === "object" && "properties" in items ? "section" : "list" }];
  if (typeof entry !== "object") return [{ name, path, kind: "text" }];
  return [{ name, path, kind: "map", ...(entry.properties && { entryKeys: keysOf(entry).filter(({ kind }) => kind !== "section") }) }];
}

let known: { readonly keys: readonly Key[]; readonly maps: readonly Key[]; readonly byName: ReadonlyMap<string, Column> } | undefined;

/** Made when it is first needed, because most configurations have no CSV file. */
function knownColumns(): NonNullable<typeof known> {
  if (known) return known;
  const keys = keysOf(z.toJSONSchema(writtenMachine, { io: "input" }));
  const spelled = keys.flatMap((key) => {
    // Nautobot writes cf_ before a custom field. Whoever has made one for a key means it.
    const names = [key.name, `cf_${key.name}`, ...(otherNames[key.name]?.split(", ") ?? [])];
    return key.kind === "map" || key.kind === "section" ? [] : names.map((name, rank) => [folded(name), { ...key, rank }] as const);
  });
  known = { keys, maps: keys.filter(({ kind }) => kind === "map"), byName: new Map(spelled) };
  return known;
}

/** The column that has this name by itself. */
export function columnNamed(name: string): Column | undefined {
  const { byName, maps } = knownColumns();
  const found = maps.find((one) => name.toLowerCase().startsWith(`${one.name.toLowerCase()}.`));
  if (!found) return byName.get(folded(name));
  const { entryKeys, ...map } = found;
  const key = name.slice(map.name.length + 1);
  // The name of an entry may have dots too.
  const words = key.split(".");
  const inner = entryKeys?.find(
    ({ name, path }) => words.length > path.length && folded(words.slice(-path.length).join()) === folded(name),
  );
  if (!inner) return { ...map, name: `${map.name}.${key}`, path: [...map.path, key], kind: "entry", rank: 0 };
  const entry = words.slice(0, -inner.path.length).join(".").toLowerCase();
  return { name: `${map.name}.${entry}.${inner.name}`, path: [...map.path, entry, ...inner.path], kind: inner.kind, rank: 0 };
}

/** Returns a function that tells what a header's cell names. `columns` comes before our own names. */
export function createNaming(columns: ColumnNames): (name: string) => Column | "ignore" | undefined {
  const told = new Map(Object.entries(columns).map(([name, key]) => [folded(name), String(key).trim()]));
  return (name) => {
    const key = told.get(folded(name));
    if (key === undefined) return columnNamed(name);
    const column = columnNamed(key);
    return column ? { ...column, rank: 0 } : "ignore";
  };
}

function suggestKey(name: string): string {
  const { byName, maps } = knownColumns();
  const entries = maps.map((map) => `${map.name}.${name.split(".").slice(map.path.length).join(".") || "<name>"}`);
  const [near] = nearest(name, new Set([...Array.from(byName.values(), (key) => key.name), ...entries]), 1);
  return near === undefined ? "Use a machine key as the column name, such as serial or bmc.address." : `Did you mean ${near}?`;
}

/** For an unknown column that is probably meant as one of ours: what to write instead. `undefined` for any other column. */
export function misspelling(name: string, { withNewKeys = false } = {}): string | undefined {
  const text = folded(name);
  if (lookalikes.has(text.replace(/^cf/, ""))) return undefined;
  const counts = ({ isNew }: Key) => withNewKeys || !isNew;
  const { byName, maps } = knownColumns();
  const reachOf = (spelling: string, { rank }: Column) => (rank > 0 ? Number(spelling.length > 7) : spelling.length > 6 ? 2 : 1);
  const near = [...byName]
    .filter(([spelling, column]) => counts(column) && Math.abs(spelling.length - text.length) <= 2)
    .map(([spelling, column]) => ({ column, far: edits(text, spelling), reach: reachOf(spelling, column) }))
    .filter(({ far, reach }) => far <= reach)
    .toSorted((one, other) => one.far - other.far)[0];
  if (near) {
    const key = near.column.name;
    // Numbered columns cannot all be renamed to one key.
    return /\d$/.test(text) ? `Did you mean ${key}? Then write columns: { ${shown(name)}: ${key} }.` : `Did you mean ${key}?`;
  }
  // The name of a section, or a dotted name that begins like one, such as bmc.pass, talso.labels.gpu or disk.id.
  const [first = "", second] = name.slice(0, 100).toLowerCase().split(".");
  const parents = [...byName.values(), ...maps].filter(counts).flatMap(({ kind, path }) => (kind === "map" ? path : path.slice(0, -1)));
  const isBelow = second !== undefined && parents.some((parent) => parent.length > 2 && edits(first, parent.toLowerCase()) <= 1);
  return isBelow || /^(bmc|mains|talos)$/.test(text) ? suggestKey(name) : undefined;
}

/** For a column that is named after a key that no cell can hold: what to write instead. */
export function insteadOfSection(name: string): string | undefined {
  const { keys } = knownColumns();
  const [own = ""] = name.split("[");
  const section = keys.find((key) => key.path.length > 0 && ["section", "map"].includes(key.kind) && folded(key.name) === folded(own));
  if (!section) return undefined;
  const first = keys.find((key) => key.kind !== "section" && key.name.startsWith(`${section.name}.`));
  const example = section.kind === "map" ? [section.name, "<name>", ...(section.entryKeys?.[0]?.path ?? [])].join(".") : first?.name;
  return example ? `Use a column for each of its keys, such as ${example}.` : `Set ${section.name} in a pool.`;
}

/** How to say in the configuration that a column is none of ours. */
export const howToIgnore = (name: string): string => `write columns: { ${shown(name)}: ignore } in the configuration`;

/** `columns`: what the columns of the CSV file hold, where their names do not say it. */
export const columns = named(
  /\S/,
  value("a machine key such as serial, or ignore", (given) =>
    given === "ignore" || columnNamed(given) ? given : new Refused("must be a machine key or ignore", suggestKey(given)),
  ),
);
