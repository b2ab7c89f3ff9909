import { shown } from "#adapters/values.ts";
import { counted } from "#events";
import { bare, isMarkedText } from "./csv-cells.ts";
import type { Column } from "./csv-columns.ts";
import { canBeName, isLikelyName, isProgramMarker } from "./csv-markers.ts";
import { isQuotedList, wordItems } from "./spellings.ts";

/** The value of a cell, with a warning if the cell could also mean something else. */
export interface Reading {
  readonly value: string | string[] | undefined;
  readonly warning?: { readonly why: string; readonly fix: string };
}

/** What decides between two readings. */
export interface Context {
  readonly hasOtherColumns: boolean;
  /** The columns that an inventory tool has written. */
  readonly exported: ReadonlySet<Column>;
  /** The keys of `ups`. */
  readonly upsNames: readonly string[];
  /** Asked before a marker such as `tbd` is read as a name. */
  mayKeepMarker(): boolean;
}

/** Settles a cell that has several readings. `value` is the result of `readCell`. */
export function settle(cell: string, column: Column, value: Reading["value"], context: Context): Reading {
  const text = bare(cell);
  if (value === undefined) return /^(|\[\]|\{\})$/.test(text) ? { value } : settleMarker(cell, column, context);
  const reading = column.name === "domains" && Array.isArray(value) ? settleDomains(text, value, context) : { value };
  if (reading.warning || !text.startsWith("=") || cell.startsWith("'")) return reading;
  const fix = `Write '${text} for the text, or save the values of the sheet instead of its formulas`;
  return { ...reading, warning: { why: "is read as text, not as a formula", fix } };
}

function settleMarker(cell: string, column: Column, { exported, hasOtherColumns, mayKeepMarker }: Context): Reading {
  const text = bare(cell);
  const isWord = canBeName(text, column);
  if (isWord && isMarkedText(cell) && mayKeepMarker()) return { value: column.kind === "list" ? [text] : text };
  // None is also a usual value of BIOS settings.
  if (hasOtherColumns && isProgramMarker(text) && !(text === "None" && column.name.startsWith("firmware.settings.")))
    return { value: undefined };
  const fix = `Leave the cell empty for no ${column.name}${isWord ? `, or write '${text} if that is its name` : ""}`;
  // No release has read these words of an export as names.
  const isName = !exported.has(column) && isLikelyName(text, column) && mayKeepMarker();
  return { value: isName ? text : undefined, warning: { why: isName ? "is read as a name" : "is read as empty", fix } };
}

function settleDomains(text: string, items: string[], { upsNames }: Context): Reading {
  if (isQuotedList(text)) return { value: items };
  const value = items.flatMap((item) => {
    // A name in NUT has no spaces. `ups:Main Hall` is a place, unless a UPS is called Main.
    const [, ups = ""] = /^ups:(\S+) /.exec(item) ?? [];
    return /^[a-z\d]/.test(ups) || upsNames.includes(ups) ? item.split(" ") : item;
  });
  const words = wordItems(text);
  const hasMixedKinds = !/[,;]/.test(text) && new Set(value.map((item) => item.includes(":"))).size > 1;
  if (words.length === items.length && !hasMixedKinds) return { value };
  const why = `is read as ${counted(value.length, "domain")}: ${value
    .slice(0, 10)
    .map((item) => shown(item))
    .join(", ")}`;
  const quoted = `[${value.map((item) => `'${item}'`).join(", ")}]`;
  const withSpaces = value.length < words.length ? `${quoted} to keep the spaces` : "a list such as ['Rack East'] for names with spaces";
  return { value, warning: { why, fix: `Write "${words.join(", ")}" for separate domains, or ${withSpaces}` } };
}
