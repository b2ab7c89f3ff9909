import { isIP } from "node:net";
import { Refused } from "#adapters/values.ts";
import { normaliseUuid } from "#events";
import { normaliseMac } from "./address.ts";
import type { Row } from "./csv.ts";
import { readCell } from "./csv-cells.ts";
import type { Column } from "./csv-columns.ts";
import { type Columns, isRead } from "./csv-header.ts";
import { writtenMachine } from "./machine.ts";

// A line that leaves out a cell in the middle puts its later values under the wrong columns.

/** A kind of value that shows which column it belongs in. */
interface Form {
  has(text: string): boolean;
  readonly columns: RegExp;
  /** The columns in which such a value is suspect; default: all others. */
  readonly suspectIn?: RegExp;
}

const identifiers = /^(serial|rack|address|node|domains|bmc\.address|talos\.disk\.\w+)$/;

const forms: readonly Form[] = [
  { has: (text) => isIP(text.replace(/\/\d+$/, "")) > 0, columns: /address$/ },
  { has: (text) => /[:-]/.test(text) && Boolean(normaliseMac(text)), columns: /^macs$/ },
  {
    has: (text) => text.includes("-") && Boolean(normaliseUuid(text)),
    columns: /^uuid$/,
    suspectIn: /^(serial|rack|pool|address|domains)$/,
  },
];

/** These words could also be names, so they count only if the line does not reach their column. */
const wordForms: readonly Form[] = [
  { has: (text) => /^(worker|control[- ]?plane)$/i.test(text), columns: /^role$/, suspectIn: identifiers },
  { has: (text) => /^(observe|ask|auto)$/i.test(text), columns: /^trust$/, suspectIn: identifiers },
  {
    has: (text) => /^(true|false|yes|no)$/i.test(text),
    columns: /^(pet|disposable|carriesLightsout|coldUpgrade)$/,
    suspectIn: identifiers,
  },
  { has: (text) => /^(ups|pdu|switch):/.test(text), columns: /^domains$/, suspectIn: identifiers },
];

interface Cell {
  readonly index: number;
  readonly column: Column;
  readonly value: string | string[] | undefined;
  /** The value, or its first item. */
  readonly text: string;
}

const cellsOf = ({ cells }: Row, columns: Columns): Cell[] =>
  columns.flatMap((column, index) => {
    if (!isRead(column)) return [];
    const cell = cells[index] ?? "";
    const read = column.name === "role" ? undefined : readCell(/^(name|pool)$/.test(column.name) ? cell.toLowerCase() : cell, column);
    const value = read instanceof Refused ? undefined : read;
    return { index, column, value, text: [value].flat()[0] ?? "" };
  });

const isSuspect = ({ column: { name }, text }: Cell, form: Form): boolean =>
  !form.columns.test(name) && (form.suspectIn?.test(name) ?? true) && form.has(text);

function isValid({ column: { name, path }, text, value }: Cell): boolean {
  const { shape } = writtenMachine;
  return value === undefined || path.length > 1 || text.includes("<") || shape[name as keyof typeof shape].safeParse(value).success;
}

/** Whether every cell of a line has a value that its column can have, and none has the form of another column. */
export const fitsColumns = (row: Row, columns: Columns): boolean =>
  cellsOf(row, columns).every((cell) => isValid(cell) && !forms.some((form) => isSuspect(cell, form)));

/** The first cell of a short line that is invalid, or that has the form of a later column which lacks such a value. */
export function findSlipped(row: Row, columns: Columns): Cell | undefined {
  const cells = cellsOf(row, columns);
  const belongsFrom = (start: number, cell: Cell) => (form: Form) =>
    isSuspect(cell, form) && cells.some(({ column, index, text }) => index >= start && form.columns.test(column.name) && !form.has(text));
  return cells.find(
    (cell) => !isValid(cell) || forms.some(belongsFrom(cell.index + 1, cell)) || wordForms.some(belongsFrom(row.cells.length, cell)),
  );
}
