import { LineCounter } from "yaml";
import { z } from "zod";
import { decodeText } from "#adapters/files/decode.ts";
import { FileError, orFileError } from "#adapters/files/error.ts";
import { nearest } from "#adapters/inventory/mod.ts";
import { shown } from "#adapters/values.ts";
import { csvLine, type Row, readCsv } from "./csv.ts";
import type { Document, Raw } from "./document.ts";
import { writtenMachine } from "./machine.ts";
import type { Problem } from "./problem.ts";

/** Limits the reported problems. A file in the wrong format could have millions. */
const maxProblems = 200;
const maxColumns = 1000;
const firstLine = "The first line names the columns: name, and other keys of a machine such as serial or bmc.address";
const unknownColumnFix = "Name it like a key of a machine, such as serial or bmc.address, or leave the column out";

type Refuse = (offset: number, path: string, message: string, fix: string) => undefined;

/**
 * Reads a CSV file with one machine in each line, as if the machines were a list in YAML. Its first line names the columns. An empty cell
 * is a key that is not given. Never throws: all errors are in `problems`.
 */
export function readMachinesCsv(file: string, bytes: Uint8Array): Document {
  const problems: Problem[] = [];
  let text = "";
  let lines: LineCounter | undefined;
  const at = (offset: number, path: string, message: string, fix: string): Problem => {
    lines ??= linesOf(text);
    const { line, col } = lines.linePos(offset);
    return { file, line: Math.max(1, line), column: Math.max(1, col), path, message, fix };
  };
  const refuse: Refuse = (...problem) => {
    if (problems.length < maxProblems) problems.push(at(...problem));
    return undefined;
  };

  const decoded = orFileError(() => decodeText(bytes, "inventory"));
  if (decoded instanceof FileError) problems.push({ ...at(0, "", decoded.message, decoded.hint), line: decoded.line ?? 1 });
  else text = decoded.text;
  const { broken, rows } = readCsv(text);
  const [header, ...written] = rows;
  const columns = header && readHeader(header, refuse);
  const nameAt = columns?.findIndex((column) => column?.path[0] === "name") ?? -1;
  const machines = columns ? written.map((row) => readRow(row, columns, row.cells[nameAt], refuse)) : [];
  // Exports that were joined have it again, and its words are valid as name, pool and rack.
  const again = written.find(({ cells }) => cells.length > 1 && cells.join() === header?.cells.join());
  if (again) refuse(again.starts[0] ?? 0, "", "The first line is repeated here", "Remove this line");
  const last = written.at(-1);
  if (broken) refuse(broken.at, "", broken.message, broken.fix);
  else if (!header && problems.length === 0) refuse(0, "", "The file is empty", firstLine);
  else if (columns && last && last.cells.length < columns.length && !/[\r\n]$/.test(text)) {
    refuse(last.starts[0] ?? 0, "", "The file ends in the middle of this line", "Write the complete file again");
  }
  return {
    value: machines,
    problems,
    locate({ path: [, index, ...keys], message, fix }) {
      const { starts = [] } = written[Number(index)] ?? {};
      const within = (one: Column | undefined | null) => one?.path.every((key, depth) => key === String(keys[depth]));
      const below = (one: Column | undefined | null) => keys.length > 0 && keys.every((key, depth) => String(key) === one?.path[depth]);
      const column = columns?.findIndex((one) => within(one) || (keys[0] === "mains" && below(one))) ?? -1;
      return at(starts[column] ?? starts[0] ?? 0, pathOf(machines[Number(index)]?.name, ...keys), message, fix);
    },
  };
}

/** The path of a key in messages. An invalid machine name is left out, because the line number identifies the machine. */
const pathOf = (name: unknown, ...keys: readonly (string | number)[]) =>
  ["machines", ...(typeof name === "string" && /^[\w.-]{1,63}$/.test(name) ? [name] : []), ...keys].join(".");

/**
 * Writes keys of a machine into a valid CSV file: into its line, or into a new one. All other lines stay as they are; columns that the file
 * does not have yet are added after the others.
 *
 * @param keys as in YAML
 */
export function withMachineCsv(bytes: Uint8Array, name: string, keys: object): Uint8Array {
  const { encoding, marked, text } = decodeText(bytes, "inventory");
  const {
    rows: [header, ...rows],
    separator,
  } = readCsv(text);
  if (!header) return bytes;
  const given = cellsOf({ name, ...keys });
  const cells = new Map(given.map(([column, cell]) => [column.toLowerCase(), cell]));
  const columns = header.cells.map((column) => column.toLowerCase());
  const added = given.map(([column]) => column).filter((column) => !columns.includes(column.toLowerCase()));
  const own = rows.find((row) => row.cells[columns.indexOf("name")] === name);
  const line = csvLine(
    [...columns, ...added].map((column, index) => cells.get(column.toLowerCase()) ?? own?.cells[index] ?? ""),
    separator,
  );
  const lineEnd = /\r\n|\n|\r/.exec(text)?.[0] ?? "\n";
  const ended = /[\r\n]$/.test(text) ? text : text + lineEnd;
  const after = own ? ended.slice(0, own.starts[0]) + line + ended.slice(own.end) : ended + line + lineEnd;
  const more = added.map((column) => separator + csvLine([column], separator)).join("");
  // Excel reads a file as UTF-8 only if it begins with a byte order mark.
  const mark = marked || encoding !== "utf-8" ? "\uFEFF" : "";
  return Buffer.from(mark + after.slice(0, header.end) + more + after.slice(header.end));
}

/** The cells of a machine, by their columns. */
const cellsOf = (machine: object, path = ""): readonly (readonly [string, string])[] =>
  Object.entries(machine).flatMap(([key, value]: [string, unknown]) => {
    if (key === "mains") return [value as object].flat().flatMap((outlet, index) => cellsOf(outlet, `${outletColumn(index)}.`));
    if (Array.isArray(value)) return [[path + key, value.join(" ")] as const];
    return typeof value === "object" && value !== null ? cellsOf(value, `${path}${key}.`) : [[path + key, String(value)] as const];
  });

/** A key of a machine that fits into a cell. A map has a column for each of its keys, such as `talos.labels.example.com/gpu`. */
interface Column {
  readonly path: readonly string[];
  readonly kind: "text" | "list" | "map";
}

/** How many outlets a line can have. The columns of the first are `mains.kind` and so on, those of the second `mains.2.kind`. */
const maxOutlets = 8;
const outletColumn = (index: number) => (index === 0 ? "mains" : `mains.${index + 1}`);

function nameOf({ kind, path }: Column): string {
  const [first, index, ...rest] = path;
  return `${(first === "mains" ? [outletColumn(Number(index)), ...rest] : path).join(".")}${kind === "map" ? ".<name>" : ""}`;
}

/** The column of each cell of a line: `undefined` for one without a name, and `null` for one whose name is refused. */
type Columns = readonly (Column | undefined | null)[];

/** Ignores case, because spreadsheets often capitalise the first letter. */
function readHeader({ cells, starts }: Row, refuse: Refuse): Columns | undefined {
  const names = cells.map((cell) => cell.toLowerCase());
  if (!names.includes("name")) return refuse(starts[0] ?? 0, "", "There is no column with the name `name`", firstLine);
  if (names.length > maxColumns) return refuse(starts[0] ?? 0, "", `The first line has ${names.length} columns`, firstLine);
  const all = columnsOf(z.toJSONSchema(writtenMachine, { io: "input" }));
  const known = new Map(all.map((column) => [nameOf(column).toLowerCase(), column]));
  const maps = all.filter(({ kind }) => kind === "map").map(({ path }) => path);
  const first = new Map(names.map((name, index) => [name, index] as const).toReversed());
  return names.map((name, index) => {
    if (name === "") return undefined;
    const map = maps.find((path) => name.startsWith(`${path.join(".")}.`));
    const key = cells[index]?.slice((map?.join(".").length ?? 0) + 1) ?? "";
    const column = map ? { path: [...map, key], kind: "text" as const } : known.get(name);
    const twice = first.get(name) !== index;
    if (column && column.kind !== "map" && !twice) return column;
    const near = nearest(name, all.map(nameOf), 1)[0];
    const fix = twice ? "Remove one of them" : near === undefined ? unknownColumnFix : `Did you mean ${near}?`;
    refuse(starts[index] ?? 0, cells[index] ?? "", twice ? "The column is given twice" : `${shown(cells[index])} is not a known key`, fix);
    return null;
  });
}

/** What spreadsheets and scripts write when they have lost a value. */
const lost: readonly (readonly [RegExp, message: string, fix: string])[] = [
  [/^\d([.,]\d+)?E\+\d+$/, "was changed to a number by a spreadsheet", "Format the column as text, and write the value again"],
  [/^#(N\/A|NV|[A-ZÄÖÜ/0]+[!?])$/, "is the error of a formula", "Correct the formula, or leave the cell empty"],
  [/^(NULL|None|NaN|nan|N\/A|undefined)$/, "is not a value", "Leave the cell empty"],
];

type Tree = { [key: string]: Raw };

function readRow({ cells, starts }: Row, columns: Columns, name: string | undefined, refuse: Refuse): Tree {
  const machine: Tree = {};
  for (const [index, cell] of cells.entries()) {
    const column = columns[index];
    if (cell === "" || column === null) continue;
    const at = starts[index] ?? 0;
    if (!column) {
      const fix = "Name the column in the first line; a value with a separator in it needs quotes";
      refuse(at, pathOf(name), `${shown(cell)} is in a column without a name`, fix);
      continue;
    }
    const [, why, fix = ""] = lost.find(([pattern]) => pattern.test(cell)) ?? [];
    if (why !== undefined) refuse(at, pathOf(name, ...column.path), `${shown(cell)} ${why}`, fix);
    const inner = column.path.slice(0, -1).reduce((map, key) => {
      const next = (map[key] ?? {}) as Tree;
      map[key] = next;
      return next;
    }, machine);
    inner[column.path.at(-1) ?? ""] = column.kind === "list" ? cell.split(/[\s;,]+/).filter((item) => item !== "") : cell;
  }
  return machine.mains ? { ...machine, mains: Object.values(machine.mains) } : machine;
}

type Part = z.core.JSONSchema.BaseSchema;

/** All keys below a part of the schema that fit into a cell. A schematic fits by its id. */
function columnsOf(
  { additionalProperties, anyOf, inOneWord, items, properties, type }: Part,
  path: readonly string[] = [],
): readonly Column[] {
  if (path.join() === "mains")
    return Array.from({ length: maxOutlets }, (_, index) => columnsOf(anyOf?.[0] ?? {}, ["mains", String(index)])).flat();
  if (properties && inOneWord === undefined)
    return Object.entries(properties).flatMap(([key, part]) => (typeof part === "object" ? columnsOf(part, [...path, key]) : []));
  if (type === "array") return typeof items === "object" && "properties" in items ? [] : [{ path, kind: "list" }];
  return [{ path, kind: typeof additionalProperties === "object" ? "map" : "text" }];
}

function linesOf(text: string): LineCounter {
  const lines = new LineCounter();
  lines.addNewLine(0);
  for (const { 0: end, index } of text.matchAll(/\r\n?|\n/g)) lines.addNewLine(index + end.length);
  return lines;
}
