import { cut, humanDuration, isObject } from "#plain";
import { type Line, table } from "./layout.ts";
import { shortHashes } from "./text.ts";

// Shows any recorded value, also those of a site's own functions: it knows shapes and the names of fields, and no runbook.

const isEmpty = (value: unknown): boolean =>
  value === undefined || value === null || value === "" || (typeof value === "object" && Object.values(value).every(isEmpty));

/** `bootId` becomes `boot id`. Other keys, such as the names of machines, stay. */
const labelOf = (key: string): string =>
  /^[a-z]+([A-Z]+[a-z]*)+$/.test(key) ? key.replace(/Ms$/, "").replace(/[A-Z]+/g, (word) => ` ${word.toLowerCase()}`) : key;

function numberText(value: number, key: string): string {
  if (/(^ms|[a-z]Ms)$/.test(key)) return value < 1000 ? "under 1s" : humanDuration(value);
  const unit = ["kB", "MB", "GB", "TB"].slice(0, Math.floor(Math.log10(value) / 3));
  if (/size|bytes|capacity|memory/i.test(key))
    return value < 1e6 ? String(value) : `${Number((value / 1000 ** unit.length).toPrecision(4))} ${unit.at(-1)}`;
  // Milliseconds since 1970, from 2001 to 2096. The layout makes it a local time.
  return value >= 1e12 && value < 4e12 ? new Date(value).toISOString() : String(value);
}

/** A value in one line, without its empty fields; empty if nothing is left. */
export function valueText(value: unknown, key = ""): string {
  if (isEmpty(value)) return "";
  if (typeof value === "boolean") return value ? "yes" : "no";
  if (typeof value === "number") return numberText(value, key);
  if (typeof value !== "object") return shortHashes(String(value));
  const nested = (one: unknown, name: string) => (isObject(one) && !Array.isArray(one) ? `(${valueText(one)})` : valueText(one, name));
  if (Array.isArray(value)) return value.flatMap((one) => (isEmpty(one) ? [] : nested(one, key))).join(", ");
  return Object.entries(value as object)
    .filter(([, one]) => !isEmpty(one))
    .map(([name, one]) => (["is", "why", "detail"].includes(name) ? nested(one, name) : `${labelOf(name)}: ${nested(one, name)}`))
    .join("; ");
}

const isRecord = (value: unknown): value is Record<string, unknown> => isObject(value) && !Array.isArray(value);
const isTable = (value: unknown): value is Record<string, unknown>[] => Array.isArray(value) && !isEmpty(value) && value.every(isRecord);

/** All of a value: a line for each field, and a table for each list of records. */
export function valueLines(value: unknown, indent: number): Line[] {
  const margin = " ".repeat(indent);
  if (isTable(value)) return tableOf(value, indent);
  if (!isRecord(value)) return isEmpty(value) ? [] : [`${margin}${valueText(value)}`];
  const fields = Object.entries(value).filter(([, one]) => !isEmpty(one));
  const width = Math.min(
    20,
    fields.reduce((most, [key]) => Math.max(most, labelOf(key).length), 0),
  );
  return fields.flatMap(([key, one]) =>
    isTable(one) || isRecord(one)
      ? [`${margin}${labelOf(key)}`, ...valueLines(one, indent + 2)]
      : `${margin}${labelOf(key).padEnd(width)}  ${valueText(one, key)}`,
  );
}

/** A long text that all records share, such as a schematic, is said once. */
function tableOf(records: readonly Record<string, unknown>[], indent: number): Line[] {
  const keys = [...new Set(records.flatMap(Object.keys))];
  const columns = keys.map((key) => ({ label: labelOf(key), cells: records.map((record) => valueText(record[key], key)) }));
  const shared = columns.filter(
    ({ cells: [first = "", ...rest] }) => first.length > 10 && rest.length > 0 && rest.every((cell) => cell === first),
  );
  const own = shared.length < columns.length ? columns.filter((column) => !shared.includes(column)) : columns;
  const heads = own.map(({ label }) => label.toUpperCase());
  const rows = records.map((_, row) => own.map(({ cells }) => cells[row]));
  const once = shared.map(({ cells, label }) => `${" ".repeat(indent)}${label} of all: ${cells[0]}`);
  return [...table(heads, rows, { indent }), ...once];
}

/** More of a step's result than this is shown only on request. */
const maxInline = 160;

const maxFieldsInline = 3;
const maxLines = 20;

/** Whether a value has too many fields, or levels of fields, to be read in one line. */
function isStructured(value: unknown): boolean {
  if (!isRecord(value)) return isTable(value) && value.some(isStructured);
  const fields = Object.values(value).filter((one) => !isEmpty(one));
  return fields.length > maxFieldsInline || fields.some((one) => isRecord(one) || isTable(one));
}

/** A step with its result: behind it if that is simple, and beneath it if it is structured, or if `all` of a long one is wanted. */
export function withValue(head: string, value: unknown, { all = false, indent }: { all?: boolean | undefined; indent: number }): Line[] {
  const [only, ...others] = isRecord(value) ? Object.entries(value) : [];
  // The step's name often says already what its one field is.
  const text = only && others.length === 0 && head.endsWith(` ${labelOf(only[0])}`) ? valueText(only[1], only[0]) : valueText(value);
  if (text === "") return [head];
  const hasTable = [value, ...(isRecord(value) ? Object.values(value) : [])].some((one) => isTable(one) && one.length > 1);
  if (hasTable || (all && text.length > maxInline)) return [`${head}:`, ...valueLines(value, indent)];
  if (isStructured(value)) {
    const lines = valueLines(value, indent);
    const isCut = !all && lines.length > maxLines;
    return [`${head}:`, ...(isCut ? [...lines.slice(0, maxLines), `${" ".repeat(indent)}…`] : lines)];
  }
  // Cut between words, so that no half of a time or a name is left.
  return [`${head}: ${text.length > maxInline ? cut(text, maxInline).replace(/ \S{0,40}…$/, " …") : text}`];
}
