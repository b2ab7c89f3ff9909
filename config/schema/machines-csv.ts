import { LineCounter } from "yaml";
import { decodeText, encodeText } from "#adapters/files/decode.ts";
import { FileError, orFileError } from "#adapters/files/error.ts";
import { shown } from "#adapters/values.ts";
import { csvCell, type Row, rawCells, readCsv } from "./csv.ts";
import { bare, readCell } from "./csv-cells.ts";
import { type Column, type ColumnNames, columnNamed, folded, outletColumn } from "./csv-columns.ts";
import {
  type Columns,
  firstLine,
  type HeaderOptions,
  isComment,
  isRead,
  isTotal,
  type Report,
  readSheet,
  type Sheet,
} from "./csv-header.ts";
import { createRowReader, nameIn, pathOf } from "./csv-rows.ts";
import { fitsColumns } from "./csv-slipped.ts";
import { type Document, isRawMap, type Raw } from "./document.ts";
import type { FileProblem } from "./problem.ts";
import { isSerialKey, isSheetNumber } from "./spellings.ts";

/** The machines of a CSV file, as if they were a list in YAML. */
export interface Table extends Document {
  readonly warnings: readonly FileProblem[];
  /** The names of the columns that are not read. */
  readonly unread: readonly string[];
}

/** Chooses the readings of earlier releases, for a file that is valid only with them. */
export interface Readings extends Pick<HeaderOptions, "skips"> {
  readonly mayKeepMarker?: () => boolean;
}

/** Limits the reported problems. A file in the wrong format could have millions. */
const maxProblems = 200;
const maxWarnings = 50;

/**
 * Reads a CSV file with one machine in each line, below a line that names the columns. An empty cell is a key that is not given. Never
 * throws: all errors are in `problems`.
 *
 * @param written the configuration that names the file
 */
export function readMachinesCsv(
  file: string,
  bytes: Uint8Array,
  written?: Raw,
  { mayKeepMarker = () => true, skips }: Readings = {},
): Table {
  const decoded = orFileError(() => decodeText(bytes, "inventory"));
  const text = decoded instanceof FileError ? "" : decoded.text;
  const { at, problems, refuse, warn, warnings } = createReports(file, text);
  if (decoded instanceof FileError) problems.push({ ...at(0, "", decoded.message, decoded.hint), line: decoded.line ?? 1 });

  const config = isRawMap(written) ? written : {};
  const told = isRawMap(config.columns) ? config.columns : {};
  const sheet = readSheet(text, told, refuse, { warn, skips });
  const { broken, columns, header, nameAt } = sheet;
  if (broken) refuse(broken.at, "", broken.message, broken.fix);
  else if (!header && problems.length === 0) refuse(0, "", "The file is empty", firstLine);
  const rows = columns ? machineRows(sheet, warn) : [];
  if (header && columns) {
    checkLines(text, { ...sheet, header, columns, rows }, refuse);
    const names = new Set(header.cells.map(folded));
    for (const name of Object.keys(told).filter((one) => told[one] !== "ignore" && !names.has(folded(one))))
      warn(header.starts[0] ?? 0, "", `There is no column ${shown(name)}`, `Correct ${shown(name)} in columns of the configuration`);
  }
  const machines = header && columns ? rows.map(createRowReader({ header, columns, nameAt, config, mayKeepMarker, refuse, warn })) : [];
  return {
    value: machines,
    problems,
    warnings: warnings(),
    unread: header?.cells.filter((_, index) => columns?.[index] === "unread") ?? [],
    locate({ path: [, index, ...keys], message, fix }) {
      const row = rows[Number(index)];
      const start = row && (row.starts[cellOf(row.cells, columns ?? [], keys.map(String))] ?? row.starts[0]);
      return at(start ?? 0, pathOf(machines[Number(index)]?.name, ...keys), message, fix);
    },
  };
}

function createReports(file: string, text: string) {
  const problems: FileProblem[] = [];
  const byFix = new Map<string, { readonly first: FileProblem; more: number }>();
  let lines: LineCounter | undefined;
  const at = (offset: number, path: string, message: string, fix: string): FileProblem => {
    lines ??= linesOf(text);
    const { line, col } = lines.linePos(offset);
    return { file, line: Math.max(1, line), column: Math.max(1, col), path, message, fix };
  };
  const refuse: Report = (...problem) => {
    if (problems.length < maxProblems) problems.push(at(...problem));
  };
  const overflow = "Fix the other warnings to see more";
  const warn: Report = (offset, path, message, fix) => {
    const same = byFix.get(fix);
    if (same) same.more += 1;
    else if (byFix.size < maxWarnings || fix === overflow) byFix.set(fix, { first: at(offset, path, message, fix), more: 0 });
    else warn(offset, path, "This line has a warning that is not shown", overflow);
  };
  const warnings = (): FileProblem[] =>
    Array.from(byFix.values(), ({ first, more }) =>
      more === 0 ? first : { ...first, message: `${first.message} (and ${more} more like it)` },
    );
  return { at, problems, refuse, warn, warnings };
}

/** The lines below the header, without comments and totals. */
function machineRows(sheet: Sheet, warn?: Report): Row[] {
  return sheet.rows.filter((row) => {
    if (!isTotal(row, sheet)) return !isComment(row, sheet);
    warn?.(row.starts[0] ?? 0, "", "This line is treated as a totals row, not as a machine", "Remove the line");
    return false;
  });
}

/** Finds what happens to a file as a whole: it was cut off, joined with another, or sorted with its header. */
function checkLines(text: string, sheet: Sheet & { readonly header: Row; readonly columns: Columns }, refuse: Report): void {
  const { broken, columns, header, nameAt, rows, separator } = sheet;
  const names = header.cells.join();
  // Its words are valid as name, pool and rack.
  const again = rows.find(({ cells }) => cells.length > 1 && cells[0] === header.cells[0] && cells.join() === names);
  if (again) refuse(again.starts[0] ?? 0, "", "The first line is repeated here", "Remove this line");
  const last = rows.at(-1);
  if (!broken && last?.end === text.length && last.cells.length < columns.length)
    refuse(last.starts[0] ?? 0, "", "The file ends in the middle of this line", "Write the complete file again");
  const above = readCsv(text.slice(0, header.starts[0]), { from: 0, separator }).rows.find((row) => {
    const name = bare(row.cells[nameAt] ?? "");
    const isWhole = row.cells.length === columns.length && row.cells.filter(Boolean).length >= Math.min(2, columns.length);
    return isWhole && /^[a-z]|\d/.test(name) && !isComment(row, sheet) && fitsColumns(row, columns);
  });
  if (above) {
    const fix = "Move the header above this line. If the line is not a machine, comment it out with #";
    refuse(above.starts[0] ?? 0, "", "This line looks like a machine, but is above the header", fix);
  }
}

/** The index of the cell from which a key was read, or else of one in which it would stand. -1 if there is none. */
function cellOf(cells: readonly string[], columns: Columns, keys: readonly string[]): number {
  const within = ({ path }: Column) => path.every((key, depth) => key === keys[depth]);
  const below = ({ path }: Column) => keys[0] === "mains" && keys.every((key, depth) => key === path[depth]);
  const found = [...columns.entries()].flatMap(([index, column]) =>
    isRead(column) && (within(column) || below(column))
      ? [{ index, order: column.rank + (readCell(cells[index] ?? "", column) === undefined ? columns.length + 100 : 0) }]
      : [],
  );
  return found.toSorted((one, other) => one.order - other.order)[0]?.index ?? -1;
}

/**
 * Writes keys of machines into a valid CSV file: into their lines, or into new ones below the last machine. Columns that the file lacks are
 * added after the others, and every machine's line gets a cell for each. All else stays as it is, the encoding too.
 *
 * @param machines their keys as in YAML, by name; @param told `columns` of the configuration
 */
export function withMachinesCsv(bytes: Uint8Array, machines: ReadonlyMap<string, object>, told: ColumnNames = {}): Uint8Array {
  const decoded = decodeText(bytes, "inventory");
  const lineEnd = /\r\n|\n|\r/.exec(decoded.text)?.[0] ?? "\n";
  const text = /[\r\n]$/.test(decoded.text) ? decoded.text : decoded.text + lineEnd;
  const sheet = readSheet(text, told, () => undefined);
  const { columns, header, nameAt, separator } = sheet;
  if (!header || !columns || machines.size === 0) return bytes;
  const rows = new Map(machineRows(sheet).map((row) => [nameIn(row, nameAt), row]));
  const names = rawCells(text, header);
  const added = new Map<string, number>();
  const lines = new Map<string, string[]>();
  for (const [name, keys] of machines) {
    const own = rows.get(name);
    const line = own ? rawCells(text, own).slice(0, columns.length) : [];
    for (const [key, cell] of cellsOf(own ? keys : { name, ...keys })) {
      const at = cellOf(own?.cells ?? [], columns, columnNamed(key)?.path ?? []);
      if (at < 0 && !added.has(key)) added.set(key, names.push(csvCell(freeName(key, told), separator)) - 1);
      line[added.get(key) ?? at] = csvCell(isSerialKey(key) && isSheetNumber(cell) ? `'${cell}` : cell, separator);
    }
    lines.set(name, line);
  }
  const joined = (line: readonly string[]) => names.map((_, index) => line[index] ?? "").join(separator);
  const parts = [text.slice(0, header.starts[0]), names.join(separator)];
  let copied = header.end;
  for (const [name, row] of rows) {
    parts.push(text.slice(copied, row.starts[0]), joined(lines.get(name) ?? rawCells(text, row)));
    copied = row.end;
  }
  for (const [name, line] of lines) if (!rows.has(name)) parts.push(lineEnd, joined(line));
  return encodeText({ ...decoded, text: parts.join("") + text.slice(copied) });
}

/** As `withMachinesCsv`, for one machine. */
export const withMachineCsv = (bytes: Uint8Array, name: string, keys: object, told?: ColumnNames): Uint8Array =>
  withMachinesCsv(bytes, new Map([[name, keys]]), told);

/** The name for a new column. If `columns` gives the key's own name another meaning, it is that of a custom field. */
const freeName = (key: string, told: ColumnNames): string =>
  Object.keys(told).some((name) => folded(name) === folded(key)) ? `cf_${key}` : key;

/** The cells of a machine, by their columns. */
const cellsOf = (machine: object, path = ""): readonly (readonly [string, string])[] =>
  Object.entries(machine).flatMap(([key, value]: [string, unknown]) => {
    if (key === "mains") return [value as object].flat().flatMap((outlet, index) => cellsOf(outlet, `${outletColumn(index)}.`));
    if (value === undefined) return [];
    if (Array.isArray(value)) return [[path + key, value.join(" ")] as const];
    return typeof value === "object" && value !== null ? cellsOf(value, `${path}${key}.`) : [[path + key, String(value)] as const];
  });

function linesOf(text: string): LineCounter {
  const lines = new LineCounter();
  lines.addNewLine(0);
  for (const { 0: end, index } of text.matchAll(/\r\n?|\n/g)) lines.addNewLine(index + end.length);
  return lines;
}
