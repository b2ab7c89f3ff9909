import { stripVTControlCharacters } from "node:util";

export const maxLineLength = 500;

/** Turns a line of a machine's output into text that is safe to print. */
export const plainLine = (line: string): string =>
  stripVTControlCharacters(line)
    .replace(/[\p{Cc}\p{Bidi_Control}]+/gu, " ")
    .slice(0, maxLineLength)
    .toWellFormed()
    .trimEnd();

export const bytesOfLine = (line: string): number => Buffer.byteLength(line) + 1;

/** The last lines that fit into `maxBytes`. */
export function lastLines(lines: readonly string[], maxBytes: number): string[] {
  let bytes = 0;
  const tooEarly = lines.findLastIndex((line) => {
    bytes += bytesOfLine(line);
    return bytes > maxBytes;
  });
  return lines.slice(tooEarly + 1);
}
