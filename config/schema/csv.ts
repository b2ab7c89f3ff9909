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
  readonly separator: string;
  readonly rows: readonly Row[];
  /** Where reading stopped before the end, and why. */
  readonly broken?: { readonly at: number; readonly message: string; readonly fix: string };
}

const maxRows = 100_000;
const quoted = 'In a cell with quotes around it, write "" for a quote';

/**
 * Reads CSV (RFC 4180) as spreadsheets and scripts write it: with commas, semicolons or tabs, any line ends, and spaces around cells. The
 * separator is the one that the first line has most of, or the one that Excel's `sep=;` names.
 */
export function readCsv(text: string): Csv {
  const told = /^"?sep=([,;\t])"?(\r\n?|\n|$)/i.exec(text);
  const separator = told?.[1] ?? mostFrequent(/^\s*.*/.exec(text)?.[0] ?? "");
  const [plain, spaces] = [new RegExp(`[^${separator}\r\n]*`, "y"), /[ \u00a0]*/y];
  const after = (pattern: RegExp, from: number) => {
    pattern.lastIndex = from;
    pattern.test(text);
    return pattern.lastIndex;
  };
  const rows: Row[] = [];
  const stop = (at: number, message: string, fix: string): Csv => ({ separator, rows, broken: { at, message, fix } });
  for (let at = told?.[0].length ?? 0; at < text.length; ) {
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
      return { separator, rows: [], broken: { at, message, fix: "Name a file with one line for each machine" } };
    }
    if (cells.some((cell) => cell !== "")) rows.push({ cells, starts, end: at });
    if (text[at] === "\r") at += 1;
    if (text[at] === "\n") at += 1;
  }
  return { separator, rows };
}

function closingQuote(text: string, open: number): number | undefined {
  for (let at = text.indexOf('"', open + 1); at >= 0; at = text.indexOf('"', at + 2)) if (text[at + 1] !== '"') return at;
  return undefined;
}

function mostFrequent(line: string): string {
  const [first = ","] = [",", ";", "\t"].toSorted((one, other) => line.split(other).length - line.split(one).length);
  return first;
}

/** Formats a line without its line end. */
export const csvLine = (cells: readonly string[], separator: string): string =>
  cells.map((cell) => (/["\r\n]/.test(cell) || cell.includes(separator) ? `"${cell.replaceAll('"', '""')}"` : cell)).join(separator);
