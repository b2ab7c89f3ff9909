import { isDeepStrictEqual } from "node:util";
import { sortOf } from "./decode.ts";
import { remove, splitPatch } from "./deletions.ts";
import { at, type Document, identityOf, isMap, unpatchable } from "./documents.ts";
import { secondsOf } from "./forms.ts";
import { type Release, releaseOf, type Shape, shapeAt, shapeOf } from "./release.ts";
import { meaningOf } from "./scalars.ts";

/**
 * Merges a strategic merge patch into the documents like `talosctl machineconfig patch` of the release. For the differences, see
 * docs/how-to/machine-configuration.md. Keys and types are not checked here. The arguments are not changed. Throws `LO_CONFIG_PATCH`.
 */
export const patchDocuments = (base: readonly Document[], patch: readonly Document[], release = releaseOf()): Document[] =>
  patch.reduce<Document[]>((documents, change) => applyOne(documents, change, release), [...base]);

function applyOne(documents: Document[], change: Document, release: Release): Document[] {
  const id = identityOf(change);
  const index = documents.findIndex((document) => identityOf(document) === id);
  if (change.$patch !== undefined) {
    if (change.$patch !== "delete") throw unpatchable(`${id}: $patch can only be delete`);
    if (id === "v1alpha1") throw unpatchable("the v1alpha1 document cannot be deleted");
    return documents.filter((_, other) => other !== index);
  }
  const { rest, deletions } = splitPatch(change);
  if (index < 0) return isMap(rest) ? [...documents, rest] : documents;
  const shape = shapeOf(change, release);
  const cut = deletions.reduce<unknown>((document, deletion) => remove(document, shape, deletion), documents[index]);
  return documents.with(index, merge(cut, rest, shape, [id]) as Document);
}

const isAbsent = (value: unknown) => value === undefined || value === null;

/** @param path the document and the keys, for errors */
function merge(left: unknown, right: unknown, shape: Shape | undefined, path: readonly string[]): unknown {
  if (isAbsent(left)) return Array.isArray(right) ? mergeLists([], right, shape, path) : (right ?? left);
  if (isAbsent(right)) return unmentioned(left, shape, path);
  if (shape?.merge === "replace") return !shape.pointer && isDeepStrictEqual(right, {}) ? left : right;
  if (Array.isArray(left) && Array.isArray(right)) return mergeLists(left, right, shape, path);
  if (isMap(left) && isMap(right)) return shape?.merge === "Args" ? { ...left, ...right } : mergeMaps(left, right, shape, path);
  const nested = [left, right].some((one) => isMap(one) || Array.isArray(one));
  if (nested || (shape?.is === "interface" && sortOf(left) !== sortOf(right))) {
    throw mismatch(path, `a ${sortOf(right)} cannot be merged into a ${sortOf(left)}`);
  }
  return isZero(meaningOf(right), shape) && !shape?.pointer ? unmentioned(left, shape, path) : right;
}

const isZero = (value: unknown, shape: Shape | undefined) =>
  value === "" || value === 0 || value === shape?.zero || (shape?.is === "Duration" && secondsOf(String(value)) === 0);

/** What is left of a value that the patch does not set. For a few types Talos always takes the patch's value, even if there is none. */
function unmentioned(left: unknown, shape: Shape | undefined, path: readonly string[]): unknown {
  if (!shape || shape.pointer) return left;
  if (["Expression", "ByteSize", "bool"].includes(shape.is)) return undefined;
  return shape.keys && isMap(left) ? mergeMaps(left, {}, shape, path) : left;
}

function mergeMaps(left: Document, right: Document, shape: Shape | undefined, path: readonly string[]): Document {
  const merged = (key: string) => {
    const [old, given, inner] = [at(left, key), at(right, key), shapeAt(shape, key)];
    if (old === undefined && given === null) return null;
    if (given === undefined && !shape?.keys) return old;
    if (given === null && old !== null && inner?.is === "interface") throw mismatch([...path, key], "null cannot replace a value");
    return merge(old, given, inner, [...path, key]);
  };
  const entries = Object.keys({ ...left, ...right }).map((key) => [key, merged(key)]);
  return Object.fromEntries(entries.filter(([, value]) => value !== undefined));
}

type Same = (old: unknown, item: unknown) => boolean;
const sameIn =
  (key: string): Same =>
  (old, item) =>
    isDeepStrictEqual(at(old, key), at(item, key));

/** Talos takes two selectors with `physical` for different ones, whatever its value. */
const sameDevice: Same = (old, item) => {
  if (at(item, "interface")) return sameIn("interface")(old, item);
  const selector = at(item, "deviceSelector");
  return isMap(selector) && isAbsent(selector.physical) && sameIn("deviceSelector")(old, item);
};

/** The lists in which an item of a patch changes an old item, by the names of their types. A patch appends to all others. */
const matched: Readonly<Record<string, Same>> = {
  NetworkDeviceList: sameDevice,
  VlanList: sameIn("vlanId"),
  AdmissionPluginConfigList: sameIn("name"),
  ConfigFileList: sameIn("mountPath"),
  ImageVerificationRules: sameIn("image"),
};

function mergeLists(left: readonly unknown[], right: readonly unknown[], shape: Shape | undefined, path: readonly string[]): unknown[] {
  const same = matched[shape?.merge ?? ""];
  if (!same) return [...left, ...right];
  const out = [...left];
  for (const item of right) {
    const index = out.findIndex((old) => same(old, item));
    if (index < 0) out.push(item);
    else out[index] = shape?.merge === "ImageVerificationRules" ? item : merge(out[index], item, shape?.of, path);
  }
  return out;
}

const mismatch = ([id, ...keys]: readonly string[], what: string) =>
  unpatchable(`${id} ${keys.join(".")}: ${what}`, "Correct the value, or remove the old one with $patch: delete in an earlier patch");
