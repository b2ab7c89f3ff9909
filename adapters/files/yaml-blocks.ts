import type { Scalar } from "yaml";

/**
 * The text of a scalar, with `|` and `>` blocks read as Go's YAML libraries read them. Ours adds a line end to a block that ends the file
 * without one, and differs on lines that have only spaces.
 *
 * @param source the text that was parsed, with `keepSourceTokens`
 */
export function scalarText({ srcToken, value }: Scalar, source: string): string {
  if (srcToken?.type !== "block-scalar") return String(value ?? "");
  const header = /^[|>][-+\d]*/.exec(source.slice(srcToken.offset, srcToken.offset + 3))?.[0] ?? "";
  const explicit = Number(/\d/.exec(header)?.[0]);
  let indent = explicit ? srcToken.indent + explicit : undefined;
  let text = "";
  let breaks = 0;
  let canFold = false;
  for (const [, spaces = "", rest = "", end] of linesBelow(source, srcToken.offset)) {
    if (rest !== "") {
      indent ??= Math.max(spaces.length, srcToken.indent + 1);
      if (spaces.length < indent) break;
    }
    const line = indent === undefined ? "" : spaces.slice(indent) + rest;
    if (line !== "") {
      const isFoldable = header.startsWith(">") && !/^[ \t]/.test(line);
      text += (canFold && isFoldable ? "\n".repeat(breaks - 1) || " " : "\n".repeat(breaks)) + line;
      breaks = 0;
      canFold = isFoldable;
    }
    if (end) breaks += 1;
  }
  if (header.includes("+")) return text + "\n".repeat(breaks);
  return header.includes("-") || text === "" || breaks === 0 ? text : `${text}\n`;
}

/** Each line as its leading spaces, the rest, and its line end. */
function linesBelow(source: string, offset: number): Iterable<RegExpExecArray> {
  const lines = /( *)([^\r\n]*)(\r\n?|\n|$)/g;
  lines.lastIndex = offset;
  return source.matchAll(lines).drop(1);
}
