import { localTimes, paint, shortened, shortHashes, widthOf } from "./text.ts";

/** Where lines are printed. */
export interface Page {
  readonly columns: number;
  /** Times of this day are printed without their date. */
  readonly now: number | undefined;
}

/** A pipe has no width. It gets each line whole, and each time with its date, because it may be read by a script or on another day. */
export const pageOf = (columns: number, now: number): Page => ({ columns, now: Number.isFinite(columns) ? now : undefined });

/** Prose, or something that lays itself out. */
export type Line = string | ((page: Page) => string[]);

/** A text that fills more rows than this is cut, so that one long text from a machine does not push everything else off the screen. */
const maxRows = 25;
/** A terminal that reports fewer columns does not know its real width. */
const minColumns = 40;

/** The lines as they are printed: times are local, hashes short, and no line is wider than the page. */
export const layOut = (lines: readonly Line[], page: Page): string[] =>
  lines.flatMap((line) => (typeof line === "string" ? wrapped(plainly(line, page), page.columns) : line(page)));

/** A file or a script, which is printed as it is. */
export const asIs = (text: string): Line[] => [() => text.replace(/\n+$/, "").split("\n")];

/** Prose with fingerprints that a person compares or copies, so its hashes stay whole. */
export const withHashes =
  (text: string): Line =>
  ({ columns, now }) =>
    wrapped(localTimes(text, now), columns);

/** The first `most` lines, and the option that shows the others. */
export const firstOf = <Item>(
  items: readonly Item[],
  most: number,
  option: string,
  show: (items: readonly Item[]) => readonly Line[],
): readonly Line[] =>
  items.length <= most + 1
    ? show(items)
    : [...show(items.slice(0, most)), paint("dim", `${items.length - most} more lines: ${option} shows them`)];

/** A command within prose, up to the punctuation or the bracket that ends it. */
const command =
  /((?<![\w/.-])(?:lightsout|kubectl|talosctl|chmod|chown|chgrp|rm|ssh|sqlite3)(?: (?!\()(?:"[^"]*"|(?:'[^']*'|\\['\\])+|\S*[^\s;,.:)`]))+)/;

const plainly = (text: string, { now }: Page): string =>
  text
    .split(command)
    .map((part, index) => (index % 2 === 1 ? part : shortHashes(localTimes(part, now))))
    .join("");

/** The pieces between which a line may break, each with the blanks before it. A command is one piece, because people copy it. */
function wordsOf(text: string): string[] {
  const masked = text.replace(new RegExp(command, "g"), (whole) => "x".repeat(whole.length));
  return [...masked.matchAll(/ *[^ ]+/g)].map(({ 0: word, index }) => text.slice(index, index + word.length));
}

/** Following lines begin under the text that follows a label, or else two columns further in. */
function hangOf(text: string, columns: number): number {
  const labels = [...text.slice(0, 400).matchAll(/(?<=\S) {2,}(?=\S)/g)].map(
    ({ 0: gap, index }) => widthOf(text.slice(0, index)) + gap.length,
  );
  const lead = text.search(/\S/);
  return labels.findLast((at) => at <= columns / 3) ?? /^ *\d+\. /.exec(text)?.[0].length ?? (lead > 4 ? lead : lead + 2);
}

/** Breaks a line between words where it is wider than `columns`. */
export function wrapped(text: string, columns: number, hang?: number): string[] {
  const most = Math.max(columns, minColumns);
  if (text.length <= most || widthOf(text) <= most) return [text];
  const indent = hang ?? hangOf(text, most);
  const lines: string[] = [];
  let line = "";
  for (const word of wordsOf(shortened(text, most * maxRows))) {
    if (line === "" || widthOf(line + word) <= most) line += word;
    else {
      lines.push(line);
      const next = word.trimStart();
      // Never at the left edge, where a device's text could pass for a line of ours.
      line = " ".repeat(Math.max(2, Math.min(indent, most - widthOf(next)))) + next;
    }
  }
  return [...lines, line];
}

type Row = readonly (string | undefined)[];

/** The least room in which a column of prose is wrapped. A wider column counts as prose. */
const prose = 28;
/** A longer cell does not widen its column, so one long key or reason changes only its own row. */
const longestCell = 120;

const columnWidth = (head: string, cells: readonly string[], isLast: boolean): number =>
  cells.reduce((most, { length }) => Math.max(most, length <= longestCell ? length : isLast ? longestCell : 0), head.length);

/**
 * A table with a heading for each column. Empty columns are left out. If it is too wide, the columns in `spare` are dropped, in that order;
 * then the last column is wrapped; and what still does not fit goes beneath its row. `legend` explains columns, if they are shown.
 */
export const table = (
  heads: readonly string[],
  rows: readonly Row[],
  options: { spare?: readonly string[]; indent?: number; legend?: Readonly<Partial<Record<string, string>>> } = {},
): Line[] => [
  (page) => {
    const { indent = 0, legend = {}, spare = [] } = options;
    const room = Math.max(page.columns, minColumns) - indent;
    const all = heads
      .map((head, index) => {
        const cells = rows.map((row) => plainly(row[index] ?? "", page));
        return { head, cells, width: columnWidth(head, cells, index === heads.length - 1) };
      })
      .filter(({ cells }) => cells.some((cell) => cell !== ""));
    let kept = all;
    const fits = () => kept.reduce((sum, one) => sum + (one === all.at(-1) ? Math.min(one.width, prose) : one.width) + 2, -2) <= room;
    for (const dropped of spare) if (!fits()) kept = kept.filter(({ head }) => head !== dropped);
    const shown = kept;
    while (!fits() && kept.length > 1) {
      const moved = kept.slice(1).findLast(({ width }) => width > prose) ?? kept.at(-1);
      kept = kept.filter((one) => one !== moved);
    }
    const beneath = shown.filter((one) => !kept.includes(one));
    const margin = " ".repeat(indent);
    const hang = kept.slice(0, -1).reduce((sum, { width }) => sum + width + 2, indent);
    const line = (cellOf: (column: (typeof all)[number]) => string) =>
      `${margin}${kept.map((one) => cellOf(one).padEnd(one.width)).join("  ")}`.trimEnd();
    return [
      paint(
        "bold",
        line(({ head }) => head),
      ),
      ...rows.flatMap((_, row) => {
        // A pipe gets every cell whole and in its place.
        const overlong = Number.isFinite(room) ? kept.slice(0, -1).filter(({ cells, width }) => (cells[row] ?? "").length > width) : [];
        const more = [...beneath, ...overlong].flatMap(({ cells, head }) => (cells[row] ? `${head.toLowerCase()}: ${cells[row]}` : []));
        const cellOf = (column: (typeof all)[number]): string => {
          const cell = column.cells[row] ?? "";
          return overlong.includes(column) ? `${cell.slice(0, column.width - 1).toWellFormed()}…` : cell;
        };
        return [
          ...wrapped(line(cellOf), page.columns, hang),
          ...(more.length === 0 ? [] : wrapped(`${margin}  ${more.join("; ")}`, page.columns, indent + 4)),
        ];
      }),
      ...shown.flatMap(({ head }) => (legend[head] ? wrapped(paint("dim", `${margin}(${head} is ${legend[head]})`), page.columns) : [])),
    ];
  },
];
