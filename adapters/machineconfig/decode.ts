import { type Document, identityOf, isDeletion, isMap, pathIn } from "./documents.ts";
import { type Form, forms } from "./forms.ts";
import { type Release, releaseOf, type Shape, shapeAt, shapeOf, tables } from "./release.ts";
import { type ConfigProblem, error, softened } from "./rules/rule.ts";
import { flagOf, meaningOf, textOf } from "./scalars.ts";

interface Reading {
  /** Collects what does not fit its shape. */
  readonly problems: ConfigProblem[];
  /** `$patch: delete` may stand for any value. */
  readonly patch?: boolean;
}

/**
 * Reads documents as a release of Talos does: every scalar gets the type of its key. What Talos would refuse stays as it was written, and
 * is listed in `problems`. For a release that is newer than the tables these are warnings.
 */
export function decodeDocuments(
  given: readonly Document[],
  release: Release,
  { patch = false } = {},
): { documents: Document[]; problems: ConfigProblem[] } {
  const problems: ConfigProblem[] = [];
  const documents = given.map((document) => {
    if (patch && isDeletion(document)) return document;
    const shape = shapeOf(document, release);
    const id = identityOf(document);
    if (id !== "v1alpha1" && (document.apiVersion !== "v1alpha1" || typeof document.kind !== "string")) {
      problems.push(error("document-form", id, "A document needs apiVersion: v1alpha1 and a kind", "Set both"));
    } else if (!shape) problems.push(unknownKind(document, release));
    return shape ? (decode(document, shape, pathIn(document), { problems, patch }) as Document) : document;
  });
  return { documents, problems: softened(problems, release) };
}

const ifNew = "If a later patch release of Talos supports it, list it in talos.unchecked";

function unknownKind(document: Document, { minor }: Release): ConfigProblem {
  const path = identityOf(document);
  for (let later = minor + 1; later <= tables.newest; later += 1) {
    if (!shapeOf(document, releaseOf(`v1.${later}`))) continue;
    const message = `This needs Talos 1.${later} or later, but the machine's version is 1.${minor}`;
    return error("document-early", path, message, "Remove it, or install a newer version");
  }
  return error("document-unknown", path, "This kind of document is not known", `Correct its spelling. ${ifNew}`);
}

/** Reads one value by its shape. Problems never quote a value, because it may be a secret. */
export function decode(value: unknown, shape: Shape, path: string, reading: Reading): unknown {
  if (value === null || value === undefined || shape.is === "interface" || (reading.patch && isDeletion(value))) return value;
  const [wanted, read] = attempt(value, shape, path, reading);
  if (read !== undefined) return read;
  reading.problems.push(error("wrong-type", path, `This must be ${wanted}`, `Replace the ${sortOf(value)} that is written here`));
  return value;
}

/** What people call a value of this sort: `list`, `map`, `text`, `number`, `boolean` or `date`. */
export function sortOf(given: unknown): string {
  const value = meaningOf(given);
  if (Array.isArray(value)) return "list";
  if (value instanceof Date) return "date";
  return isMap(value) ? "map" : typeof value === "string" ? "text" : typeof value;
}

/** A description of the expected type, and the value converted to it; `undefined` if the value does not fit. */
type Attempt = readonly [wanted: string, read: unknown];

function attempt(value: unknown, shape: Shape, path: string, reading: Reading): Attempt {
  const { is, of = { is: "string" } } = shape;
  if (is === "struct" || is === "map") return ["a map", isMap(value) ? decodeMap(value, shape, path, reading) : undefined];
  if (is === "slice" || (is === "ArgValue" && Array.isArray(value))) {
    return ["a list", Array.isArray(value) ? decodeList(value, of, path, reading) : undefined];
  }
  if (is === "bool") return ["true or false, without quotes", flagOf(value)];
  if (/^u?int\d*$/.test(is)) return asInteger(value, is);
  if (is === "PortRange" && typeof value !== "string") return asInteger(value, "uint16");
  const [wanted, fits] = formOf(shape);
  const text = textOf(value);
  const unset = text === "" && !/^(word|Duration|PortRange|DiskSize|InstallDiskSizeMatcher)$/.test(is);
  return [wanted, text !== undefined && (unset || fits(text)) ? text : undefined];
}

function formOf({ is, words }: Shape): Form {
  if (words) return [`one of ${listed(words)}`, (text) => words.some((word) => word.toLowerCase() === text.toLowerCase())];
  return (forms as Readonly<Record<string, Form>>)[is] ?? ["a text", () => true];
}

function asInteger(given: unknown, type: string): Attempt {
  const bits = Number(/\d+/.exec(type)?.[0] ?? 64);
  const [least, above] = type.startsWith("u") ? [0, 2 ** bits] : [-(2 ** (bits - 1)), 2 ** (bits - 1)];
  const value = meaningOf(given);
  const fits = typeof value === "number" && Number.isInteger(value) && value >= least && value < above;
  const range = bits < 64 ? ` from ${least} to ${above - 1}` : least === 0 ? " that is not negative" : "";
  return [`a whole number${range}, without quotes`, fits ? (Number.isSafeInteger(value) ? value : given) : undefined];
}

/** Talos skips an item without a value, unless it keeps pointers to the items. */
function decodeList(list: readonly unknown[], shape: Shape, path: string, reading: Reading): unknown[] {
  return list.flatMap((item, index) =>
    item === null && !shape.pointer && shape.is !== "interface" ? [] : [decodeItem(item, shape, `${path}[${index}]`, reading)],
  );
}

function decodeItem(item: unknown, shape: Shape, path: string, reading: Reading): unknown {
  if (item !== null) return decode(item, shape, path, reading);
  if (shape.pointer) reading.problems.push(error("wrong-type", path, "This has no value", "Set a value, or remove the key"));
  return shape.is === "string" || shape.is === "ArgValue" ? "" : null;
}

function decodeMap(map: Document, shape: Shape, path: string, reading: Reading): Document {
  const entries = Object.entries(map).map(([key, item]) => {
    const inner = shapeAt(shape, key);
    const place = path === "" ? key : `${path}.${key}`;
    if (inner) return [key, (shape.keys ? decode : decodeItem)(item, inner, place, reading)];
    reading.problems.push(unknownKey(key, Object.keys(shape.keys ?? {}), path));
    return [key, item];
  });
  return Object.fromEntries(entries);
}

function unknownKey(key: string, known: readonly string[], parent: string): ConfigProblem {
  // A missing space after a colon makes a secret part of a key.
  const shown = key.replace(/^([\w$-]{0,40})(.*)$/s, (_, word, rest) => (rest === "" ? word : `${word}…`));
  const meant = known.find((one) => one.toLowerCase() === key.toLowerCase());
  const otherwise = known.length > 0 ? `Write one of ${listed(known)}` : "Remove it";
  const fix = meant ? `Write ${meant}` : `${otherwise}. ${ifNew}`;
  return error("key-unknown", parent === "" ? shown : `${parent}.${shown}`, "This key is not known", fix);
}

const listed = (words: readonly string[]) => (words.length > 40 ? [...words.slice(0, 3), "…", ...words.slice(-4)] : words).join(", ");
