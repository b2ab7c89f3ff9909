import { isScalar, LineCounter, type ParsedNode, parseAllDocuments, type Scalar, type ScalarTag, visit, Document as Yaml } from "yaml";
import { isObject, LightsoutError } from "#events";
import { fileKinds } from "../files/kinds.ts";
import { findPasted } from "../files/yaml.ts";
import { scalarText } from "../files/yaml-blocks.ts";
import { explainSyntax } from "../files/yaml-errors.ts";
import { meaningOf, needsQuotes, readScalar, textOf, Unquoted } from "./scalars.ts";

/** One document of a machine configuration. The document without a `kind` is the v1alpha1 configuration. */
export type Document = Readonly<Record<string, unknown>>;

/** Longest configuration that is read, in characters. */
const longest = fileKinds.machineConfig.limit;
/**
 * Limit for comparisons of keys, which a map with about 4,000 keys reaches. Each key is compared with all keys before it, so a hundred
 * thousand keys would take minutes.
 */
const maxCompared = 10_000_000;

/**
 * Creates the function with which the YAML library compares keys. Above the limit it throws, which the library reports as a parse error.
 */
function sameKey(): (a: ParsedNode, b: ParsedNode) => boolean {
  let left = maxCompared;
  return (a, b) => {
    left -= 1;
    if (left < 0) throw new Error("too many keys");
    return a === b || (isScalar(a) && isScalar(b) && a.value === b.value);
  };
}

/**
 * Parses the documents of a machine configuration and leaves out empty ones. Throws `LO_MACHINE_CONFIG` for invalid YAML (with the line), a
 * document that is not a map, a key that is given twice, and two documents with the same kind and name: Talos refuses each of these.
 */
export const parseDocuments = (text: string, name = "the machine configuration"): Document[] => asDocuments(parseYaml(text, name), name);

/** The values of a YAML text's documents, without the empty ones. No scalar loses its spelling. Throws `LO_MACHINE_CONFIG`. */
export function parseYaml(text: string, name: string): unknown[] {
  if (text.length > longest) throw wrong(name, `it has ${text.length} characters; the limit is ${longest}`, fileKinds.machineConfig.fix);
  const lines = new LineCounter();
  const parsed = parseAllDocuments(text, {
    schema: "failsafe",
    resolveKnownTags: false,
    merge: true,
    keepSourceTokens: true,
    // Keys that are maps themselves take seconds to convert if they are nested some hundred levels deep. Talos has no such keys.
    stringKeys: true,
    uniqueKeys: sameKey(),
    // Pretty errors repeat the whole line for each error in it.
    prettyErrors: false,
    lineCounter: lines,
    logLevel: "silent",
  });
  const values = parsed.map((one) => {
    const [error] = one.errors;
    const pasted = error && findPasted(text);
    if (pasted) throw wrong(name, `line ${lines.linePos(pasted.offset).line}: ${pasted.message}`, pasted.fix);
    if (error) {
      const { fix, message } = explainSyntax(error.code);
      throw wrong(name, `line ${lines.linePos(error.pos[0]).line}: ${error.code}`, `${message}. ${fix}`);
    }
    return asValue(one, text, name);
  });
  return values.filter((value) => value !== null && value !== undefined);
}

/** Throws `LO_MACHINE_CONFIG` unless all values are maps. Only with `repeats` may two have the same kind and name. */
export function asDocuments(values: readonly unknown[], name: string, { repeats = false } = {}): Document[] {
  const seen = new Set<string>();
  return values.map((value) => {
    if (!isMap(value)) throw wrong(name, "a document is not a map");
    const id = identityOf(value);
    if (seen.has(id) && !repeats) throw wrong(name, `there are two documents ${id}`);
    seen.add(id);
    return value;
  });
}

function resolve({ tag, type }: Scalar, text: string, name: string): unknown {
  if (tag === undefined) return type === "PLAIN" ? readScalar(text) : text;
  const wanted = tag.replace("tag:yaml.org,2002:", "");
  if (wanted === "binary") return Buffer.from(text, "base64").toString();
  const sort = at({ int: "number", float: "number", bool: "boolean", null: "object", timestamp: "object" }, wanted);
  if (sort === undefined) return text;
  const read = readScalar(text);
  if (typeof meaningOf(read) !== sort) throw wrong(name, `a value does not fit its tag !!${wanted}`);
  return read;
}

function asValue(document: Yaml, source: string, name: string): unknown {
  try {
    visit(document, {
      Scalar(place, node) {
        if (place !== "key") node.value = resolve(node, scalarText(node, source), name);
      },
    });
    const value = document.toJS({ maxAliasCount: 100 });
    checkDepth(value, name);
    return value;
  } catch (error) {
    throw error instanceof LightsoutError
      ? error
      : wrong(
          name,
          "its aliases cannot be resolved",
          "Define each &anchor above its aliases, and replace nested aliases with their values",
        );
  }
}

function checkDepth(value: unknown, name: string, depth = 0): void {
  if (depth > 64) throw wrong(name, "it is nested too deeply", "Look for an alias inside its own anchor, or for repeated [, { or - signs");
  if (value === null || typeof value !== "object") return;
  for (const [key, item] of Object.entries(value)) {
    if (key === "__proto__" || key === "toString") throw wrong(name, `a key is ${key}`);
    checkDepth(item, name, depth + 1);
  }
}

const asWritten: ScalarTag = {
  tag: "unquoted",
  default: true,
  identify: (value) => value instanceof Unquoted,
  resolve: readScalar,
  stringify: ({ value }) => String(value),
};

/** The documents as text that Talos and talosctl read. */
export const printDocuments = (documents: readonly Document[]): string => documents.map(print).join("---\n");

function print(document: Document): string {
  const yaml = new Yaml(document, { customTags: [asWritten], aliasDuplicateObjects: false });
  visit(yaml, {
    Scalar(_, node) {
      if (typeof node.value === "string" && needsQuotes(node.value)) node.type = "QUOTE_DOUBLE";
    },
  });
  return yaml.toString({ indent: 4, lineWidth: 0 });
}

/** The name by which Talos identifies a document: `v1alpha1`, `HostnameConfig`, `RegistryMirrorConfig/docker.io`. */
export function identityOf({ apiVersion, kind, name }: Document): string {
  if (kind === undefined && apiVersion === undefined) return "v1alpha1";
  return [textOf(kind) || "(no kind)", textOf(name)].filter(Boolean).join("/");
}

/** How problems name a place: `machine.install.disk` in the v1alpha1 document, `LinkConfig/eth0.mtu` in another. */
export const pathIn = (document: Document, ...keys: readonly string[]): string =>
  [identityOf(document), ...keys].filter((part) => part !== "v1alpha1").join(".");

/** The v1alpha1 document, if there is one. */
export const mainOf = (documents: readonly Document[]): Document | undefined =>
  documents.find((document) => identityOf(document) === "v1alpha1");

/** The first document of a kind. */
export const kindOf = (documents: readonly Document[], kind: string): Document | undefined =>
  documents.find((document) => document.kind === kind);

/** The value at these keys; `undefined` if there is none. */
export function at(value: unknown, ...keys: readonly (string | number)[]): unknown {
  return keys.reduce<unknown>((here, key) => {
    if (Array.isArray(here) || isMap(here))
      return Object.hasOwn(here, key) ? (here as Readonly<Record<string | number, unknown>>)[key] : undefined;
    return undefined;
  }, value);
}

export const isMap = (value: unknown): value is Readonly<Record<string, unknown>> => isObject(value) && !(value instanceof Unquoted);

/** The map without one key. */
export const without = (map: Document, key: string): Document => Object.fromEntries(Object.entries(map).filter(([name]) => name !== key));

/** Whether this part of a patch is `$patch: delete`. */
export const isDeletion = (value: unknown): boolean => at(value, "$patch") === "delete";

/** The error for a patch that Talos would refuse. */
export const unpatchable = (what: string, hint = "Correct the patch"): LightsoutError =>
  new LightsoutError("LO_CONFIG_PATCH", `The machine configuration cannot be patched: ${what}`, { hint });

/** The items of a list that are maps; empty if the value is not a list. */
export const maps = (value: unknown): readonly Readonly<Record<string, unknown>>[] => (Array.isArray(value) ? value.filter(isMap) : []);

/** Messages never quote a value, because a configuration is full of secrets. */
// No hint names talosctl, because files of talhelper are parsed here too.
const wrong = (name: string, what: string, hint = "Fix the file, or check that the path points to the right file"): LightsoutError =>
  new LightsoutError("LO_MACHINE_CONFIG", `${name} cannot be read: ${what}`, { hint });
