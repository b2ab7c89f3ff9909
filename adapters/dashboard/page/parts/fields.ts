import { capital } from "../words.ts";
import { html, type View } from "./marks.ts";

type Fields = Readonly<Record<string, unknown>>;

const isPlain = (value: unknown) => typeof value !== "object" || value === null;
/** Whether a JSON value has nothing to show. */
export const isEmpty = (value: unknown): boolean => (isPlain(value) ? (value ?? "") === "" : Object.values(value as object).every(isEmpty));

/** The fields of plans whose own names say too little. */
const names = new Map(
  Object.entries({
    about: "Covers",
    asleep: "Woken first",
    declared: "Declared as",
    found: "Now",
    happened: "While asleep",
    kept: "Not touched",
    later: "Skipped",
    left: "Not included",
    on: "Already on",
    order: "In this order",
    pet: "Pods that will not be recreated",
    profile: "Hardware",
    settles: "Also covers",
    soaks: "Pause afterwards",
    there: "Up to date",
    unread: "Not read",
    uuid: "UUID",
    wake: "Powered on first",
    wiped: "Wiped",
  }),
);

/** The label of a field. */
export const nameOf = (key: string): string =>
  names.get(key) ?? (/^[a-z]+([A-Z][a-z]+)*$/.test(key) ? capital(key.replace(/[A-Z]/g, " $&").toLowerCase()) : key);

/** Shows all of a JSON value as text, lists, tables and named fields. A site's own function may put anything into a plan. */
export function tree(value: unknown): View {
  if (isEmpty(value)) return "none";
  if (typeof value === "boolean") return value ? "yes" : "no";
  if (isPlain(value)) return String(value);
  if (Array.isArray(value)) {
    if (isTable(value)) return table(value);
    const areNames = value.every((item) => isPlain(item) && !String(item).includes(" "));
    return areNames ? value.join(", ") : html`<ol class="tree">${value.map((item) => html`<li>${tree(item)}</li>`)}</ol>`;
  }
  const field = ([key, item]: [string, unknown]) =>
    html`<div class=${isPlain(item) || (Array.isArray(item) && !isTable(item)) ? "" : "below"}><dt>${nameOf(key)}</dt><dd>${tree(item)}</dd></div>`;
  return html`<dl class="tree">${Object.entries(value as Fields)
    .filter(([, item]) => !isEmpty(item))
    .map(field)}</dl>`;
}

const isTable = (items: readonly unknown[]): items is Fields[] => items.every((item) => !isPlain(item) && !Array.isArray(item));

/** These always have a column, right after the first. */
const change = ["from", "to"];

/** A row for each item. What all have in common stands once, below. */
function table(items: readonly Fields[]): View {
  const [first = "", ...others] = new Set(items.flatMap(Object.keys));
  const hasValue = (key: string) => items.some((item) => item[key] !== false && !isEmpty(item[key]));
  const keys = [...new Set([first, ...change, ...others])].filter(hasValue);
  const isCommon = (key: string, index: number) =>
    index > 0 &&
    items.length > 1 &&
    !change.includes(key) &&
    isPlain(items[0]?.[key]) &&
    items.every((item) => item[key] === items[0]?.[key]);
  const { columns = [], common = [] } = Object.groupBy(keys, (key, index) => (isCommon(key, index) ? "common" : "columns"));
  const cell = (value: unknown) => html`<td>${value === false || isEmpty(value) ? "" : tree(value)}</td>`;
  return html`<div class="sheet" tabindex="0"><table>
      <thead><tr>${columns.map((key) => html`<th>${nameOf(key)}</th>`)}</tr></thead>
      <tbody>${items.map((item) => html`<tr>${columns.map((key) => cell(item[key]))}</tr>`)}</tbody>
    </table></div>
    ${common.length > 0 && html`<p class="small quiet">${`For all: ${common.map((key) => `${nameOf(key).toLowerCase()} ${tree(items[0]?.[key])}`).join(", ")}.`}</p>`}`;
}
