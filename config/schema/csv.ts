/** A line of a CSV file that is not empty. */
export interface Row {
  /** Without quotes and surrounding spaces. */
  readonly cells: readonly string[];
  /** Where each cell begins in the text. */
  readonly starts: readonly number[];
  /** Where the line ends, before its line end. */
  readonly end: number;
}

export interface Csv {
  readonly rows: readonly Row[];
  /** Where reading stopped before the end, and why. */
  readonly broken?: { readonly at: number; readonly message: string; readonly fix: string };
}

const maxRows = 100_000;
const quoted = 'In a cell with quotes around it, write "" for a quote';

/** Where a table begins in a text, and what separates its cells. */
interface Start {
  readonly from: number;
  readonly separator: string;
}

/** How far the header is looked for: in lines that are not empty, and in characters of each. */
const lookAhead = { lines: 100, length: 65_536 };

/**
 * Finds the line that names the columns, below titles and comments: the first with the best score, or the first of all if none scores. Its
 * separator is the one with which it scores best, or the one that Excel's `sep=;` names.
 */
export function findHeader(text: string, score: (cells: readonly string[]) => number): Start {
  const told = /^"?sep=([,;\t|])"?[,;\t]*(\r\n?|\n|$)/i.exec(text);
  const separators = told?.[1] ? [told[1]] : [",", ";", "\t", "|"];
  const lines = /^(?![ \t,;]*$).+/gm;
  lines.lastIndex = told?.[0].length ?? 0;
  let best = { from: text.length, separator: ",", points: -1 };
  for (let count = 0, line = lines.exec(text); line && count < lookAhead.lines; count += 1, line = lines.exec(text)) {
    const rest = text.slice(line.index, line.index + lookAhead.length);
    for (const separator of separators) {
      const points = score(readCsv(rest, { from: 0, separator }, 1).rows[0]?.cells ?? []);
      if (points > best.points) best = { from: line.index, separator, points };
    }
  }
  return best;
}

/**
 * Reads CSV (RFC 4180) as spreadsheets and scripts write it: with any line ends, and spaces around cells.
 *
 * @param most how many rows are wanted
 */
export function readCsv(text: string, { from, separator }: Start, most = Number.POSITIVE_INFINITY): Csv {
  const [plain, spaces] = [new RegExp(`[^${separator}\r\n]*`, "y"), /[ \u00a0]*/y];
  const after = (pattern: RegExp, at: number) => {
    pattern.lastIndex = at;
    pattern.test(text);
    return pattern.lastIndex;
  };
  const rows: Row[] = [];
  const stop = (at: number, message: string, fix: string): Csv => ({ rows, broken: { at, message, fix } });
  for (let at = from; at < text.length && rows.length < most; ) {
    const cells: string[] = [];
    const starts: number[] = [];
    for (;;) {
      starts.push(at);
      const open = after(spaces, at);
      if (text[open] === '"') {
        const close = closingQuote(text, open);
        if (close === undefined) return stop(open, "The quote that begins here is never closed", `${quoted}; or the file is incomplete`);
        cells.push(
          text
            .slice(open + 1, close)
            .replaceAll('""', '"')
            .trim(),
        );
        at = after(spaces, close + 1);
        if (at < text.length && ![separator, "\r", "\n"].includes(text[at] ?? ""))
          return stop(at, "There is text after a closing quote", quoted);
      } else {
        at = after(plain, at);
        cells.push(text.slice(open, at).trimEnd());
      }
      if (text[at] !== separator) break;
      at += 1;
    }
    if (rows.length === maxRows) {
      const message = `The file has more than ${maxRows} lines`;
      return { rows: [], broken: { at, message, fix: "Use a file with one line per machine" } };
    }
    if (cells.some((cell) => cell !== "")) rows.push({ cells, starts, end: at });
    if (text[at] === "\r") at += 1;
    if (text[at] === "\n") at += 1;
  }
  return { rows };
}

function closingQuote(text: string, open: number): number | undefined {
  for (let at = text.indexOf('"', open + 1); at >= 0; at = text.indexOf('"', at + 2)) if (text[at + 1] !== '"') return at;
  return undefined;
}

/** The cells of a row as they stand in the text, with their quotes and spaces. */
export const rawCells = (text: string, { end, starts }: Row): string[] =>
  starts.map((start, index) => text.slice(start, (starts[index + 1] ?? end + 1) - 1));

export const csvCell = (cell: string, separator: string): string =>
  /["\r\n]/.test(cell) || cell.includes(separator) ? `"${cell.replaceAll('"', '""')}"` : cell;
