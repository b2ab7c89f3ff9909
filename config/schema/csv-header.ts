import { shown } from "#adapters/values.ts";
import { type Csv, findHeader, type Row, readCsv } from "./csv.ts";
import { bare } from "./csv-cells.ts";
import {
  type Column,
  type ColumnNames,
  columnNamed,
  createNaming,
  folded,
  howToIgnore,
  insteadOfSection,
  misspelling,
} from "./csv-columns.ts";

/** Reports something at an offset of the text. */
export type Report = (offset: number, path: string, message: string, fix: string) => void;

/** What each cell of a line is: a column that is read, one that is not, or one without a name. */
export type Columns = readonly (Column | "unread" | "unnamed")[];

/** A CSV file of machines, cut into cells. */
export interface Sheet extends Csv {
  readonly separator: string;
  /** Absent in an empty file. `rows` has the lines below it. */
  readonly header: Row | undefined;
  /** Absent if the header is refused as a whole. */
  readonly columns: Columns | undefined;
  /** The index of the column with the machines' names. */
  readonly nameAt: number;
}

const maxColumns = 1000;
export const firstLine = "The first line must be a header with name and other machine keys, such as serial or bmc.address";

export const isRead = (column: Columns[number] | undefined): column is Column => typeof column === "object";

/** Whether the file has columns that were not written for Lightsout. That only makes it more tolerant: no valid cell changes its meaning. */
export const hasOtherColumns = (columns: Columns): boolean =>
  columns.some((column) => column === "unread" || (isRead(column) && column.rank > 0));

const toolHeader = /^(site|tenant|manufacturer|devicetype|serialnumber|ipaddress)$/;

/** Whether a column comes from NetBox or Nautobot. One that is spelled exactly like its key never does, whatever the other columns are. */
export function isExported({ cells }: Row, index: number, key: string): boolean {
  const names = cells.map(folded);
  const isFromTool = names.includes("statusname") || (names.includes("status") && names.some((name) => toolHeader.test(name)));
  return isFromTool && cells[index] !== key;
}

/** How a header is read. */
export interface HeaderOptions {
  readonly warn?: Report;
  /** Asked about each column that releases up to 0.5.0 did not read. */
  readonly skips?: ((column: Column) => boolean) | undefined;
}

/** Finds the header of a text, and reads what its columns hold. */
export function readSheet(text: string, told: ColumnNames, refuse: Report, options: HeaderOptions = {}): Sheet {
  const naming = createNaming(told);
  const start = findHeader(text, (cells) => scoreOf(cells, naming));
  const { rows: all, ...csv } = readCsv(text, start);
  const [header, ...rows] = all;
  const columns = header && readHeader(header, naming, refuse, options);
  const nameAt = columns?.findIndex((column) => isRead(column) && column.name === "name") ?? -1;
  return { ...csv, separator: start.separator, header, rows, columns, nameAt };
}

type Naming = ReturnType<typeof createNaming>;

/** How many keys a line names, or 0 if it is no header. A comment that quotes the header scores less. */
function scoreOf(cells: readonly string[], naming: Naming): number {
  const read = cells.slice(0, maxColumns).map(bare).map(naming);
  const known = read.filter((column) => typeof column === "object");
  // "Server" alone is a title or a value.
  const isHeader = known.some(({ name, rank }) => name === "name" && (rank === 0 || known.length > 1 || /name/i.test(cells.join())));
  return isHeader ? new Set(known.map(({ name }) => name)).size - (cells[0]?.startsWith("#") ? 0.5 : 0) : 0;
}

function readHeader({ cells, starts }: Row, naming: Naming, refuse: Report, { skips, warn }: HeaderOptions): Columns | undefined {
  const refuseAll = (message: string, fix: string): undefined => void refuse(starts[0] ?? 0, "", message, fix);
  if (cells.length > maxColumns) return refuseAll(`The first line has ${cells.length} columns`, firstLine);
  const names = cells.map(bare);
  const found = names.map((name) => (name === "" ? undefined : naming(name)));
  const [name] = found.filter((one) => typeof one === "object" && one.name === "name").toSorted((a, b) => rankOf(a) - rankOf(b));
  if (scoreOf(cells, naming) === 0) {
    const fix = `${firstLine}. To use a different column name, map it in the configuration: columns: { Label: name }`;
    return refuseAll("There is no column with the name `name`", fix);
  }
  const seen = new Set<string>();
  return found.map((column, index) => {
    const given = names[index] ?? "";
    if (given === "") return "unnamed";
    if (column === "ignore") return "unread";
    const report = (to: Report | undefined, why: string, fix: string) =>
      to?.(starts[index] ?? 0, given, `${shown(given)} ${why}`, `${fix} To skip the column, ${howToIgnore(given)}`);
    if (column === undefined) {
      const [wrong, section] = [misspelling(given), insteadOfSection(given)];
      // What only resembles a key that earlier releases did not read must still load.
      const doubtful = wrong ?? misspelling(given, { withNewKeys: true });
      if (wrong) report(refuse, "is not a known key", wrong);
      else if (section) report(warn, "does not fit into a cell, so its column is not read", section);
      else if (doubtful) report(warn, "is not a known key, so its column is not read", doubtful);
      return "unread";
    }
    // Earlier releases refused a name such as bmc.tls.pin, and these keys in `columns`. There a mistake stays an error.
    if (column.isNew && columnNamed(given)?.name === column.name && !misspelling(given) && skips?.(column)) return "unread";
    // The items of several columns add up to one list.
    const id = `${column.name} ${column.kind === "list" ? given.toLowerCase() : column.rank}`;
    const isTwice = seen.has(id);
    seen.add(id);
    if (isTwice) refuse(starts[index] ?? 0, given, "The column is given twice", "Remove one of them");
    return isTwice || (column.name === "name" && column !== name) ? "unread" : column;
  });
}

const rankOf = (column: Column | "ignore" | undefined): number => (typeof column === "object" ? column.rank : 0);

/** Whether a line is a comment, or ends a block of Markdown. A cell of a machine may begin with # too, as a rack `#3` or a formula's `#N/A` does. */
export function isComment({ cells }: Row, { header, nameAt }: Sheet): boolean {
  const [first = ""] = cells;
  if (first === "```") return true;
  if (!first.startsWith("#") || /^#(N\/A|NV|\S+[!?])$/.test(first)) return false;
  return nameAt === 0 || !cells[nameAt] || (first.startsWith("# ") && cells.length < (header?.cells.length ?? 0));
}

/** Whether a line has only a spreadsheet's totals, or a database's count of rows. */
export function isTotal(row: Row, { columns = [], header, nameAt, rows }: Sheet): boolean {
  const { cells } = row;
  const isLabel = (cell = ""): boolean => /^((grand |sub)?totals?|sum|summe|gesamt|\(\d+ rows?\))( \(.*\))?:?$/i.test(cell);
  // A remark neither makes a total of a machine, nor a machine of a total.
  const filled = [...cells.keys()].filter((index) => cells[index] !== "" && !(columns[index] === "unread" && cells[nameAt]));
  const [first = -1, ...others] = filled;
  const hasCountAsName = /^\d+$/.test(cells[nameAt] ?? "") && cells.slice(0, nameAt).some(isLabel);
  if (!isLabel(cells[first]) && !hasCountAsName) return false;
  // A machine may be called `sum`. A total has figures, and machines above it.
  const mayBeName = first === nameAt && /^[a-z]+$/.test(cells[first] ?? "") && !(header && isExported(header, nameAt, "name"));
  if (mayBeName && (others.length === 0 || row === rows[0])) return false;
  const isFigure = (cell = ""): boolean => /^\d[\d,.' ]*( ?k?W)?$/.test(cell) && !/^(\d+\.){3}\d+$/.test(cell);
  return others.every((index) => isFigure(cells[index]));
}
