import { z } from "zod";
import { named, Refused, shown, value } from "#adapters/values.ts";
import { edits, nearest } from "#events";
import { writtenMachine } from "./machine.ts";

/** A key of a machine that fits into a cell. A map has a column for each of its keys, such as `talos.labels.example.com/gpu`. */
export interface Key {
  /** As a header names it. */
  readonly name: string;
  readonly path: readonly string[];
  readonly kind: "text" | "list" | "map" | "entry";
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

/** All keys below a part of the schema that fit into a cell. A schematic fits by its id. */
function keysOf({ additionalProperties, anyOf, inOneWord, items, properties, type }: Part, path: readonly string[] = []): readonly Key[] {
  if (path.join() === "mains")
    return Array.from({ length: maxOutlets }, (_, index) => keysOf(anyOf?.[0] ?? {}, ["mains", String(index)])).flat();
  if (properties && inOneWord === undefined)
    return Object.entries(properties).flatMap(([key, part]) => (typeof part === "object" ? keysOf(part, [...path, key]) : []));
  const [first, index, ...rest] = path;
  const name = (first === "mains" ? [outletColumn(Number(index)), ...rest] : path).join(".");
  if (type === "array") return typeof items === "object" && "properties" in items ? [] : [{ name, path, kind: "list" }];
  return [{ name, path, kind: typeof additionalProperties === "object" ? "map" : "text" }];
}

let known: { readonly maps: readonly Key[]; readonly byName: ReadonlyMap<string, Column> } | undefined;

/** Made when it is first needed, because most configurations have no CSV file. */
function knownColumns(): NonNullable<typeof known> {
  if (known) return known;
  const keys = keysOf(z.toJSONSchema(writtenMachine, { io: "input" }));
  const spelled = keys.flatMap((key) => {
    // Nautobot writes cf_ before a custom field. Whoever has made one for a key means it.
    const names = [key.name, `cf_${key.name}`, ...(otherNames[key.name]?.split(", ") ?? [])];
    return key.kind === "map" ? [] : names.map((name, rank) => [folded(name), { ...key, rank }] as const);
  });
  known = { maps: keys.filter(({ kind }) => kind === "map"), byName: new Map(spelled) };
  return known;
}

/** The column that has this name by itself. */
export function columnNamed(name: string): Column | undefined {
  const { byName, maps } = knownColumns();
  const map = maps.find((one) => name.toLowerCase().startsWith(`${one.name.toLowerCase()}.`));
  if (!map) return byName.get(folded(name));
  const key = name.slice(map.name.length + 1);
  return { name: `${map.name}.${key}`, path: [...map.path, key], kind: "entry", rank: 0 };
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
export function misspelling(name: string): string | undefined {
  const text = folded(name);
  if (lookalikes.has(text.replace(/^cf/, ""))) return undefined;
  const { byName, maps } = knownColumns();
  const reachOf = (spelling: string, { rank }: Column) => (rank > 0 ? Number(spelling.length > 7) : spelling.length > 6 ? 2 : 1);
  const near = [...byName]
    .filter(([spelling]) => Math.abs(spelling.length - text.length) <= 2)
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
  const parents = [...byName.values(), ...maps].flatMap(({ kind, path }) => (kind === "map" ? path : path.slice(0, -1)));
  const isBelow = second !== undefined && parents.some((parent) => parent.length > 2 && edits(first, parent.toLowerCase()) <= 1);
  return isBelow || /^(bmc|mains|talos)$/.test(text) ? suggestKey(name) : undefined;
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
