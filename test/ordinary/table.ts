import { minutes, type Story } from "./rig.ts";

/** What happened in one cell. */
export interface Outcome {
  /** The cell's text in the table. */
  readonly text: string;
  /** The rules that were broken. A cell passes if there are none. */
  readonly broken: readonly string[];
  readonly details: string;
  /** After a failure: the milliseconds until the pods ran again, and what the operator did. */
  readonly podsAt?: number;
  readonly actions?: readonly string[];
}

export interface Cell {
  /** `table / row / column` */
  readonly id: string;
  readonly row: string;
  readonly column: string;
  play(story?: Story): Promise<Outcome>;
}

export interface Table {
  readonly name: string;
  readonly caption: string;
  readonly cells: readonly Cell[];
}

/** A table with a cell for each row and column. */
export function defineTable<Row, Column>(spec: {
  name: string;
  caption: string;
  rows: Record<string, Row>;
  columns: Record<string, Column>;
  play(row: Row, column: Column, story?: Story): Promise<Outcome>;
}): Table {
  const { caption, columns, name, play, rows } = spec;
  const cells = Object.keys(rows).flatMap((row) =>
    Object.keys(columns).map((column): Cell => {
      return { id: `${name} / ${row} / ${column}`, row, column, play: (story) => play(rows[row], columns[column], story) };
    }),
  );
  return { name, caption, cells };
}

/** The names of the rules whose value is true. */
export const brokenAmong = (rules: Record<string, boolean>): string[] => Object.keys(rules).filter((rule) => rules[rule]);

export const inMinutes = (ms: number, digits = 0): string => (Number.isFinite(ms) ? (ms / minutes).toFixed(digits) : "never");

/** The cells as a Markdown table, in which those that fail are bold. */
export function toMarkdown(played: readonly (Pick<Cell, "row" | "column"> & Outcome)[]): string {
  const columns = [...new Set(played.map(({ column }) => column))];
  const textOf = (cell?: Outcome) => (cell?.broken.length ? `**${cell.text}**` : (cell?.text ?? ""));
  const rows = [...Map.groupBy(played, ({ row }) => row)].map(([row, cells]) => [
    row,
    ...columns.map((column) => textOf(cells.find((cell) => cell.column === column))),
  ]);
  const header = ["", ...columns];
  return [header, header.map(() => "---"), ...rows].map((texts) => `| ${texts.join(" | ")} |`).join("\n");
}
