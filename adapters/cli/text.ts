import { randomUUID } from "node:crypto";
import { styleText } from "node:util";
import { harmless, harmlessJson } from "#events";

type Style = "red" | "green" | "yellow" | "cyan" | "dim" | "bold";

// Replaces the escape character in our own colours until they are printed. It is random, so that a device cannot send colours of its own.
const ownEscape = randomUUID();
const ownStyles = new RegExp(`${ownEscape}(\\[\\d+m)`, "g");

/** Coloured text, for `printable`; plain if the terminal or `NO_COLOR` requires that. */
export const paint = (style: Style, text: string): string =>
  styleText(style, "\n")
    .replaceAll("\u001b", ownEscape)
    .replace("\n", () => text);

/** A line that is safe to print: of all control characters only the colours of `paint` are left. */
export const printable = (line: string, { coloured }: { coloured: boolean }): string =>
  harmless(line).replace(ownStyles, coloured ? "\u001b$1" : "");

/** Cuts a line to `most` characters, and says how many are not shown. */
export function shortened(line: string, most: number): string {
  const plain = line.length > most ? line.replace(ownStyles, "") : "";
  return plain.length > most ? `${plain.slice(0, most).toWellFormed()}… (${plain.length - most} more characters)` : line;
}

/** The lines of a value as JSON. */
export const jsonLines = (value: unknown): string[] => harmlessJson(JSON.stringify(value, null, 2) ?? "null").split("\n");

/** A table with a heading for each column. Empty columns are left out. */
export function table(heads: readonly string[], rows: readonly (readonly (string | undefined)[])[]): string[] {
  const cells = rows.map((row) => heads.map((_, index) => row[index] ?? ""));
  const used = heads.map((_, index) => index).filter((index) => cells.some((row) => row[index] !== ""));
  const width = (index: number) => Math.max(heads[index]?.length ?? 0, ...cells.map((row) => row[index]?.length ?? 0));
  const widths = new Map(used.map((index) => [index, width(index)]));
  const line = (row: readonly string[]) => used.map((index) => (row[index] ?? "").padEnd(widths.get(index) ?? 0)).join("  ");
  return [paint("bold", line(heads).trimEnd()), ...cells.map((row) => line(row).trimEnd())];
}

/** The first `most` lines, and the option that shows the others. */
export const firstOf = (lines: readonly string[], most: number, option: string): readonly string[] =>
  lines.length <= most + 1 ? lines : [...lines.slice(0, most), paint("dim", `${lines.length - most} more lines: ${option} shows them`)];

/** A terminal that reports fewer columns does not know its real width. */
const minColumns = 40;

/** Breaks a line between words where it is wider than the terminal, and indents the following lines. */
export function wrapped(text: string, { columns, indent }: { columns: number; indent: number }): string[] {
  const most = Math.max(columns, minColumns);
  const lines: string[] = [];
  let line = "";
  for (const word of text.split(/(?<=\S) +/)) {
    const longer = line === "" ? word : `${line} ${word}`;
    if (longer.length <= most || line.trim() === "") line = longer;
    else {
      lines.push(line);
      line = `${" ".repeat(indent)}${word}`;
    }
  }
  return [...lines, line];
}
