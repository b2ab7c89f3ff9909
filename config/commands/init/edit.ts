import { type Document, isAlias, isMap, isNode, isSeq, parseDocument, visit, type YAMLMap } from "yaml";
import { isObject, LightsoutError } from "#events";
import { isSheetNumber } from "../../schema/spellings.ts";
import { indentIn, untilInit } from "./insert.ts";

/** Keys for one machine, which is added if the file does not have it. */
export interface MachineEdit {
  readonly name: string;
  /** The comment in the line above a new machine. */
  readonly comment: string;
  /** Every value is a text. A map other than `disk` is merged with the one in the file. Of a list, the items that the file already has stay as they are. */
  readonly keys: Readonly<Record<string, unknown>>;
  /** Lists replace those in the file, and an empty text removes its key. */
  readonly overwrites?: boolean;
}

/** Parses a text as the configuration is parsed: every value stays the text that was written. */
export const parseWritten = (text: string): Document => parseDocument(text, { schema: "failsafe", logLevel: "error", uniqueKeys: false });

/** Writes an entry into the text of a configuration. Keeps everything else in it, including comments. */
export function withEntry(text: string, entry: MachineEdit): string {
  const document = parseWritten(text);
  const machine = findWritten(document, entry.name);
  if (machine) merge(document, machine, entry.overwrites ? overwrite(document, machine, entry) : entry.keys, entry.name);
  else addMachine(document, entry);
  visit(document, {
    Scalar(_, node) {
      // Only new values have no type. Without quotes, a serial such as 1.0 is refused.
      if (isSheetNumber(String(node.value))) node.type ??= "QUOTE_DOUBLE";
    },
  });
  return withSpacingOf(text, document.toString({ lineWidth: 0, indent: indentIn(text) }));
}

/** Appends items to `http.tokens`. Keeps everything else in the text, including comments. */
export function withTokens(text: string, tokens: readonly object[]): string {
  const document = parseWritten(text);
  const refuse = (): never => {
    throw new LightsoutError("LO_TOKEN_FILE", "http.tokens cannot be edited: it is not a plain list, or comes from a YAML anchor", {
      hint: "Run `lightsout token`, and add the line that it prints",
    });
  };
  const child = (parent: unknown, key: string, empty: object): unknown => {
    if (!isMap(parent) || (!parent.has(key) && parent.has("<<"))) return refuse();
    const old: unknown = parent.get(key, true);
    if (!parent.get(key)) parent.set(key, Object.assign(document.createNode(empty), { commentBefore: isNode(old) ? old.comment : null }));
    return parent.get(key);
  };
  const list = child(child(document.contents, "http", {}), "tokens", []);
  if (!isSeq(list)) return refuse();
  if (list.items.length === 0) list.flow = false;
  for (const token of tokens) {
    const texts = Object.entries(token).map(([key, value]) => [key, String(value)]);
    list.add(document.createNode(Object.fromEntries(texts), { flow: true }));
  }
  return withSpacingOf(text, document.toString({ lineWidth: 0, indent: indentIn(text) }));
}

function findWritten(document: Document, name: string): YAMLMap | undefined {
  const machines = document.get("machines", true);
  if (isSeq(machines)) return machines.items.filter((item) => isMap(item)).find((item) => item.get("name") === name);
  return isMap(machines) && machines.has(name) ? mapAt(document, machines, name, name) : undefined;
}

/** The map below a key, which is created if the key has no value. */
function mapAt(document: Document, parent: YAMLMap, key: string, machine: string): YAMLMap {
  const found: unknown = parent.get(key, true);
  refuseShared(found, machine);
  if (isMap(found)) return found;
  const map = document.createNode({});
  map.commentBefore = (found as { comment?: string } | undefined)?.comment ?? null;
  parent.set(key, map);
  return map;
}

/** A change of an alias or of its anchor would change other machines too. */
function refuseShared(node: unknown, machine: string): void {
  const anchor = isAlias(node) ? node.source : (isMap(node) || isSeq(node)) && node.anchor;
  if (!anchor) return;
  throw new LightsoutError("LO_INIT_SHARED", `${machine} cannot be completed: it shares keys with others through the anchor &${anchor}`, {
    hint: "Move the shared keys to defaults or to a pool",
  });
}

/** The alias through which `<<` gives a map this key. */
function mergedWith(document: Document, map: YAMLMap, key: string): unknown {
  const merged: unknown = map.get("<<", true);
  return (isSeq(merged) ? merged.items : [merged]).find((source) => {
    const target = isAlias(source) ? source.resolve(document) : undefined;
    return isMap(target) && (target.has(key) || mergedWith(document, target, key) !== undefined);
  });
}

/** Replaces texts and lists, and keeps their comments. Returns the maps, which are still to be merged. */
function overwrite(document: Document, map: YAMLMap, { keys }: MachineEdit): object {
  for (const [key, value] of Object.entries(keys).filter(([, one]) => !isObject(one))) {
    const old: unknown = map.get(key, true);
    const node = document.createNode(value, { flow: !isSeq(old) || old.flow === true });
    if (isNode(old)) Object.assign(node, { comment: old.comment, commentBefore: old.commentBefore });
    if (value === "") map.delete(key);
    else map.set(key, node);
  }
  return Object.fromEntries(Object.entries(keys).filter(([, value]) => isObject(value)));
}

function merge(document: Document, map: YAMLMap, keys: object, machine: string): void {
  if (map.comment?.trim().startsWith(untilInit)) Object.assign(map, { comment: null, flow: false });
  if (map.items.length === 0) map.flow = false;
  for (const [key, value] of Object.entries(keys) as [string, unknown][]) {
    const found: unknown = map.get(key, true);
    // A key of its own would hide all that `<<` gives it under that key.
    if (found === undefined && typeof value === "object") refuseShared(mergedWith(document, map, key), machine);
    if (Array.isArray(value) && (isSeq(found) || isMap(found) || isAlias(found))) {
      refuseShared(found, machine);
      const list = isSeq(found) ? found : document.createNode([found]);
      for (const item of value.slice(list.items.length)) list.add(document.createNode(item));
      map.set(key, list);
    } else if (isObject(value) && key !== "disk") {
      merge(document, mapAt(document, map, key, machine), value, machine);
    } else map.set(key, document.createNode(value));
  }
}

function addMachine(document: Document, { comment, keys, name }: MachineEdit): void {
  const found = document.get("machines", true);
  if (isSeq(found)) {
    const item = document.createNode({ name, ...keys });
    item.commentBefore = ` ${comment}`;
    found.flow = false;
    found.add(item);
    return;
  }
  const machines = isMap(found) ? found : document.createNode({});
  if (machines !== found) document.set("machines", machines);
  const key = document.createNode(name);
  key.commentBefore = ` ${comment}`;
  key.spaceBefore = machines.items.length > 0;
  machines.flow = false;
  machines.items.push(document.createPair(key, keys));
}

/**
 * Puts back the lines in which the YAML library has only changed spaces, such as those before aligned comments, or has moved the comment
 * behind a key to the next line.
 */
function withSpacingOf(before: string, after: string): string {
  const squeezed = (line: string) => line.trimEnd().replace(/(?<=\S)\s+/g, "");
  const written = Map.groupBy(before.split(/\r?\n/), squeezed);
  const lines = after.split("\n");
  const kept: string[] = [];
  for (let at = 0; at < lines.length; at += 1) {
    const [line = "", next = ""] = lines.slice(at, at + 2);
    const joined = line.endsWith(":") && /^\s*#/.test(next) ? written.get(squeezed(line + next))?.shift() : undefined;
    if (joined !== undefined) at += 1;
    kept.push(joined ?? written.get(squeezed(line))?.shift() ?? line);
  }
  return kept.join(before.includes("\r\n") ? "\r\n" : "\n");
}
