import { Document, isCollection, isMap, isNode, isScalar, isSeq, type Pair, parseDocument, visit, type YAMLMap } from "yaml";
import { isObject } from "#events";

export type Keys = Readonly<Record<string, unknown>>;

/** A comment that begins like this marks a line that stands in for a value. Only such a line is ever replaced. */
export const untilInit = "until init";

/** The maps whose keys make sense only together, so that none is added to those that a person has written. */
const wholeKeys = ["bmc", "cluster"];

/** A value with a comment: beside it if it has one line, else beside its key. */
export class Noted {
  readonly value: unknown;
  readonly comment: string;
  constructor(value: unknown, comment: string) {
    this.value = value;
    this.comment = comment.replace(/[\s\p{C}]+/gu, " ").trim();
  }
}

/** The value without its comments. */
export function bare(given: unknown): unknown {
  const value = given instanceof Noted ? given.value : given;
  return isObject(value) ? Object.fromEntries(Object.entries(value).map(([key, inner]) => [key, bare(inner)])) : value;
}

const parse = (text: string): Document => parseDocument(text, { schema: "failsafe", logLevel: "error", uniqueKeys: false });

/** Text that replaces the characters from `at` to `end`, or is inserted at `at`. */
interface Splice {
  readonly at: number;
  readonly end?: number;
  readonly text: string;
}

/**
 * Adds the keys that a valid configuration lacks, at any depth. The text is not printed again, so every character that a person wrote stays.
 * A map that others share through an anchor gets nothing.
 */
export function withInserted(text: string, keys: Keys): string {
  const { contents } = parse(text);
  if (!isMap(contents)) return text;
  const step = indentIn(text);
  const splices = createInserter(text, step)(contents, keys, true);
  const lineEnd = text.includes("\r\n") ? "\r\n" : "\n";
  let done = 0;
  const parts = splices
    .toSorted((one, other) => one.at - other.at)
    .map(({ at, end = at, text: added }) => {
      const before = text.slice(done, at);
      done = end;
      return before + added.replaceAll("\n", lineEnd);
    });
  return parts.join("") + text.slice(done);
}

/** The names of the machines whose `pool` only stands in. */
export function awaitingPool(text: string): ReadonlySet<string> {
  if (!new RegExp(`pool:.*# ${untilInit}`).test(text)) return new Set();
  const machines = parse(text).get("machines");
  const named = isMap(machines)
    ? machines.items.map(({ key, value }) => [nameOf(key), value] as const)
    : (isSeq(machines) ? machines.items : []).map((item) => [isMap(item) ? String(item.get("name")) : "", item] as const);
  const awaits = (pool: unknown): boolean => isScalar(pool) && pool.comment?.trim().startsWith(untilInit) === true;
  return new Set(named.flatMap(([name, keys]) => (isMap(keys) && awaits(keys.get("pool", true)) ? [name] : [])));
}

/** How far a configuration indents its machines. */
export const indentIn = (text: string): number => /^machines:.*\r?\n(?: *(?:#.*)?\r?\n)*( +)[^\s#]/m.exec(text)?.[1]?.length ?? 2;

const standsIn = (given: unknown): boolean => given instanceof Noted && given.comment.startsWith(untilInit);
const nameOf = (node: unknown): string => (isScalar(node) ? String(node.value) : "");
const startOf = (node: unknown): number => (isNode(node) ? (node.range?.[0] ?? 0) : 0);
const isEmpty = (node: unknown): boolean => node === null || (isScalar(node) && node.source === "" && node.type === "PLAIN");

/** Where the last value of a node ends. The library counts the comments behind a block as a part of it. */
function endOf(node: unknown): number {
  if (!isNode(node)) return 0;
  if (!("items" in node) || node.flow) return node.range?.[1] ?? 0;
  const last = node.items.at(-1);
  return isMap(node) ? endOfPair(last as Pair) : endOf(last);
}

const endOfPair = ({ key, value }: Pair): number => endOf(isEmpty(value) ? key : value);

function createInserter(text: string, step: number): (map: YAMLMap, keys: Keys, isRoot?: boolean) => Splice[] {
  const columnAt = (at: number): number => at - (at === 0 ? 0 : text.lastIndexOf("\n", at - 1) + 1);
  /** The end of the line whose text ends at or after `at`. */
  const lineEndAt = (at: number): number => {
    const feed = text.indexOf("\n", at - 1);
    return feed === -1 ? text.length : feed - Number(text[feed - 1] === "\r");
  };
  const below = (at: number, lines: readonly string[]): Splice => ({ at: lineEndAt(at), text: `\n${lines.join("\n")}` });

  const intoPair = (pair: Pair, given: unknown, isFlow: boolean): Splice[] => {
    const [start, end] = [startOf(pair.key), endOfPair(pair)];
    const [node, keys] = [pair.value, given instanceof Noted ? given.value : given];
    const isWhole = wholeKeys.includes(nameOf(pair.key));
    const isOneLine = !isFlow && lineEndAt(start + 1) >= end;
    if ((isWhole || nameOf(pair.key) === "pool") && isOneLine && text.slice(end, lineEndAt(end)).trim().startsWith(`# ${untilInit}`)) {
      const lines = block({ [nameOf(pair.key)]: given }, columnAt(start), step);
      return [{ at: start, end: lineEndAt(end), text: lines.join("\n").trimStart() }];
    }
    if (!isObject(keys) || Object.keys(keys).length === 0 || (isNode(node) && node.anchor)) return [];
    const inner = (): Splice => below(end, block(keys, columnAt(start) + step, step));
    if (isEmpty(node)) return isFlow ? [] : [inner()];
    if (isOneLine && isCollection(node) && node.items.length === 0) return [{ at: endOf(pair.key), end, text: ":" }, inner()];
    if (isMap(node)) return isWhole ? [] : intoMap(node, keys);
    return isSeq(node) && nameOf(pair.key) === "machines" ? intoList(node, keys) : [];
  };

  const intoList = (list: { items: unknown[]; flow?: boolean }, machines: Keys): Splice[] => {
    const known = new Map(list.items.flatMap((item) => (isMap(item) ? [[String(item.get("name")), item] as const] : [])));
    const all = Object.entries(machines).map(([name, given]) => ({ name, keys: (given instanceof Noted ? given.value : given) as Keys }));
    const added = all.filter(({ name }) => !known.has(name)).map(({ keys, name }) => ({ name, ...keys }));
    const splices = all.flatMap(({ keys, name }) => {
      const item = known.get(name);
      return item && !item.anchor ? intoMap(item, keys) : [];
    });
    if (added.length === 0) return splices;
    if (list.flow) return [...splices, appended(list, endOf(list.items.at(-1)), added.map(inline))];
    const column = columnAt(startOf(list));
    const lines = added.flatMap((keys) =>
      block(keys, column + 2, step).map((line, index) => (index === 0 ? `${" ".repeat(column)}- ${line.trimStart()}` : line)),
    );
    return [...splices, below(endOf(list), lines)];
  };

  const intoMap = (map: YAMLMap, keys: Keys, isRoot = false): Splice[] => {
    const pairs = new Map(map.items.map((pair) => [nameOf(pair.key), pair]));
    const splices = Object.entries(keys).flatMap(([key, given]) => {
      const pair = pairs.get(key);
      return pair ? intoPair(pair, given, map.flow === true) : [];
    });
    // A map of its own would hide the whole map of that name that `<<` brings.
    const missing = Object.entries(keys).filter(([key, given]) => !pairs.has(key) && !(pairs.has("<<") && isObject(bare(given))));
    if (missing.length === 0) return splices;
    const last = map.items.at(-1);
    if (map.flow) {
      // In brackets a value has no comment, so one that stands in would never be replaced. Only the cluster cannot do without.
      const items = missing.flatMap(([key, given]) => (standsIn(given) && !isRoot ? [] : `${inline(key)}: ${inline(given)}`));
      return items.length === 0 ? splices : [...splices, appended(map, last ? endOf(last.value) || endOf(last.key) : 0, items)];
    }
    const column = columnAt(startOf(map.items[0]?.key));
    const machines = isRoot ? pairs.get("machines") : undefined;
    if (!machines) return [...splices, below(endOf(map), block(Object.fromEntries(missing), column, step))];
    // Settings stand before the long list of machines, and before the comments above it.
    const before = text.slice(0, startOf(machines.key) - column).split("\n");
    const above = before.slice(0, before.findLastIndex((line, index) => index < before.length - 1 && !line.startsWith("#")) + 1);
    const isFirst = machines === map.items[0];
    const at = isFirst ? startOf(machines.key) - column : above.join("\n").length + 1;
    return [...splices, { at, text: missing.map(([key, given]) => `${block({ [key]: given }, column, step).join("\n")}\n\n`).join("") }];
  };
  return intoMap;
}

/** Adds items to a map or list in brackets, whose last value ends at `end`. */
const appended = (collection: { items: unknown[] }, end: number, items: readonly string[]): Splice =>
  collection.items.length === 0
    ? { at: startOf(collection) + 1, text: ` ${items.join(", ")} ` }
    : { at: end, text: `, ${items.join(", ")}` };

const plainWord = /^(?!(?:true|false|null)$)[a-z][a-z0-9./-]*$/i;

/** A value on one line, quoted so that it may stand in brackets. */
function inline(given: unknown): string {
  if (typeof given === "string" && plainWord.test(given)) return given;
  const document = new Document([bare(given)]);
  visit(document, { Collection: (_, node) => void Object.assign(node, { flow: true }) });
  const list = document.toString({ lineWidth: 0, flowCollectionPadding: true }).trim();
  return list.slice(1, -1).trim();
}

/** A map has a line for each key, unless it is always short or stands in for another. */
function block(keys: Keys, column: number, step: number): string[] {
  return Object.entries(keys).flatMap(([key, given]) => {
    const { value, comment } = given instanceof Noted ? given : { value: given, comment: "" };
    const [start, note] = [`${" ".repeat(column)}${inline(key)}:`, comment === "" ? "" : ` # ${comment}`];
    const isShort = !isObject(value) || standsIn(given) || ["disk", "tls"].includes(key) || Object.keys(value).length === 0;
    return isShort ? `${start} ${inline(value)}${note}` : [start + note, ...block(value, column + step, step)];
  });
}
