import { Refused, shown } from "#adapters/values.ts";
import type { Row } from "./csv.ts";
import { type Context, settle } from "./csv-ambiguous.ts";
import { bare, readCell, resemblesHypervisor, roleIn } from "./csv-cells.ts";
import { type Column, howToIgnore } from "./csv-columns.ts";
import { type Columns, hasOtherColumns, isExported, isRead, type Report } from "./csv-header.ts";
import { findSlipped } from "./csv-slipped.ts";
import { isRawMap, type Raw } from "./document.ts";
import { writtenMachine } from "./machine.ts";

type Tree = { [key: string]: Raw };

/** What the lines of one file share. */
export interface Lines extends Pick<Context, "mayKeepMarker"> {
  readonly header: Row;
  readonly columns: Columns;
  readonly nameAt: number;
  /** The configuration that names the file. */
  readonly config: Tree;
  readonly refuse: Report;
  /** Of the warnings with one fix, only the first is shown. */
  readonly warn: Report;
}

/** The path of a key in messages. An invalid machine name is left out, because the line number identifies the machine. */
export const pathOf = (name: unknown, ...keys: readonly (string | number)[]): string =>
  ["machines", ...(typeof name === "string" && /^[\w.-]{1,63}$/.test(name) ? [name] : []), ...keys].join(".");

/** A machine's name in lower case, as its Node has it. A word that stands alone in its line may be a heading, and stays as it is. */
export function nameIn({ cells }: Row, nameAt: number): string {
  const name = bare(cells[nameAt] ?? "");
  const lower = name.toLowerCase();
  if (name === lower) return name;
  const mayBeHeading = !/\d/.test(name) && cells.every((cell, index) => index === nameAt || cell === "");
  return !mayBeHeading && writtenMachine.shape.name.safeParse(lower).success ? lower : name;
}

/** Returns a function that reads one line as a machine. */
export function createRowReader(lines: Lines): (row: Row) => Tree {
  const { columns, config, header, mayKeepMarker, nameAt, refuse, warn } = lines;
  const ranked = [...columns.entries()]
    .flatMap(([index, column]) => (isRead(column) ? [{ index, column }] : []))
    // A short form is read before the keys below it.
    .toSorted(
      (one, other) => Number(one.column.isNew ?? false) - Number(other.column.isNew ?? false) || one.column.rank - other.column.rank,
    );
  const width = columns.findLastIndex((column) => column !== "unnamed") + 1;
  const context: Context = {
    hasOtherColumns: hasOtherColumns(columns),
    exported: new Set(ranked.flatMap(({ column, index }) => (isExported(header, index, column.name) ? column : []))),
    upsNames: isRawMap(config.ups) ? Object.keys(config.ups) : [],
    mayKeepMarker,
  };
  // Our hypervisors need this key, and no export has it.
  const declaresHosts = ranked.some(({ column }) => column.name === "carriesLightsout");

  const checkWidth = (row: Row, name: string): void => {
    const lacks = `only ${row.cells.length} of ${width} cells`;
    const at = row.starts[0] ?? 0;
    const slipped = findSlipped(row, columns);
    if (slipped) {
      // The value is not shown, because it may be a password.
      const seen = `check ${slipped.column.name}`;
      refuse(
        at,
        pathOf(name),
        `This line has ${lacks}, so its values may be in the wrong columns: ${seen}`,
        "Add a separator for each empty cell",
      );
    } else
      warn(
        at,
        pathOf(name),
        `This line has ${lacks}: the remaining cells are treated as empty`,
        "If that is intended, add a separator for each empty cell",
      );
  };

  const valueAt = (row: Row, index: number, column: Column, name: string): Raw => {
    const cell = row.cells[index] ?? "";
    if (cell === "") return undefined;
    const read = readCell(cell, column);
    const report = (to: Report, why: string, fix: string) =>
      to(row.starts[index] ?? 0, pathOf(name, ...column.path), `${shown(cell)} ${why}`, fix);
    if (read instanceof Refused) {
      report(refuse, read.why, read.fix);
      return cell;
    }
    if (read === undefined && column.name === "address" && cell === name) return cell;
    const { value, warning } = settle(cell, column, read, context);
    if (warning) report(warn, warning.why, warning.fix);
    if (typeof value !== "string") return value;
    if (column.name === "name") return name;
    if (column.name === "pool") return value.toLowerCase();
    // An export has roles of its own.
    if (column.name !== "role" || !context.hasOtherColumns) return value;
    if (resemblesHypervisor(value)) {
      // The schema refuses a misspelling.
      if (declaresHosts) return value;
      const fix = "For a Proxmox host, add the column carriesLightsout with true or false. Remove the lines of other hosts";
      report(warn, "is ignored without the column carriesLightsout, so this machine is not protected as a host", fix);
      return undefined;
    }
    const role = roleIn(value);
    const fix = `Set the role in the pool or in a separate column, and ${howToIgnore(header.cells[index] ?? "")}`;
    if (role === undefined) report(warn, "is neither worker nor control-plane, and is ignored", fix);
    return role;
  };

  return (row) => {
    const name = nameIn(row, nameAt);
    if (row.cells.length < width) checkWidth(row, name);
    for (const [index, cell] of row.cells.entries()) {
      // pandas and R number the lines in a first column without a name.
      if (cell === "" || (columns[index] ?? "unnamed") !== "unnamed" || (index === 0 && /^\d+$/.test(cell))) continue;
      const fix = "Add the column to the header, or quote values that contain a separator";
      refuse(row.starts[index] ?? 0, pathOf(name), `${shown(cell)} is in a column without a name`, fix);
    }
    const machine: Tree = {};
    for (const { column, index } of ranked) {
      // An inventory knows the addresses of BMCs that Lightsout is not meant to use.
      if (column.rank > 0 && column.path[0] === "bmc" && column.name !== "bmc.kind" && !hasBmc(machine, config)) continue;
      const before = column.path.reduce<Raw>(below, machine);
      const value = before === undefined || Array.isArray(before) ? valueAt(row, index, column, name) : undefined;
      if (value === undefined) continue;
      const short = put(machine, column.path, Array.isArray(before) ? [...new Set(before.concat(value))] : value);
      if (short)
        refuse(
          row.starts[index] ?? 0,
          pathOf(name, ...column.path),
          `This cannot be combined with ${short}`,
          "Leave one of the two cells empty",
        );
    }
    return machine.mains ? { ...machine, mains: Object.values(machine.mains) } : machine;
  };
}

const below = (raw: Raw, key: string): Raw => (isRawMap(raw) && Object.hasOwn(raw, key) ? raw[key] : undefined);

/** The keys that short forms stand for. */
const longForms: Readonly<Record<string, string>> = { gpuFaults: "upTo", schematic: "id" };

/** Sets a key. Returns the short form that is in its way, if there is one. */
function put(machine: Tree, path: readonly string[], value: Raw): string | undefined {
  let map = machine;
  for (const [depth, key] of path.slice(0, -1).entries()) {
    const inner = below(map, key) ?? {};
    const long = below(longForms, key);
    if (!isRawMap(inner) && (typeof long !== "string" || long === path[depth + 1])) return path.slice(0, depth + 1).join(".");
    const next: Tree = isRawMap(inner) ? inner : { [String(long)]: inner };
    map[key] = next;
    map = next;
  }
  map[path.at(-1) ?? ""] = value;
  return undefined;
}

/** Whether the machine, its pool or `defaults` name a kind of BMC. */
function hasBmc(machine: Tree, { defaults, pools }: Tree): boolean {
  const pool = below(pools, String(machine.pool ?? below(defaults, "pool") ?? "default"));
  const kind = [machine, pool, defaults].map((level) => below(below(level, "bmc"), "kind")).find((one) => one !== undefined);
  return kind !== undefined && String(kind).toLowerCase() !== "none";
}
