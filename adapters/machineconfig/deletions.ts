import { at, isDeletion, isMap, unpatchable, without } from "./documents.ts";
import { type Shape, shapeAt } from "./release.ts";
import { textOf } from "./scalars.ts";

interface Deletion {
  readonly path: readonly string[];
  /** For a list: a key and its value that identify the item to remove. */
  readonly item?: readonly [key: string, value: unknown];
}

/** Splits a patch into what it deletes and what it sets. Parts that only delete set nothing. Throws `LO_CONFIG_PATCH`. */
export function splitPatch(value: unknown, path: readonly string[] = []): { rest: unknown; deletions: Deletion[] } {
  if (isDeletion(value)) return { rest: undefined, deletions: [{ path }] };
  if (Array.isArray(value)) {
    const rest = value.filter((item) => !isDeletion(item));
    if (rest.some((item) => splitPatch(item, path).deletions.length > 0)) {
      throw unpatchable(`${path.join(".")}: nothing inside a list item can be deleted`, "Delete the whole item, and write it again");
    }
    const deletions = value.filter(isDeletion).map((item) => itemDeletion(item, path));
    return { rest: rest.length === 0 && deletions.length > 0 ? undefined : rest, deletions };
  }
  if (!isMap(value)) return { rest: value, deletions: [] };
  const parts = Object.entries(value).map(([key, item]) => ({ key, ...splitPatch(item, [...path, key]) }));
  const deletions = parts.flatMap((part) => part.deletions);
  const entries = parts.filter(({ rest }) => rest !== undefined).map(({ key, rest }) => [key, rest]);
  return { rest: entries.length === 0 && deletions.length > 0 ? undefined : Object.fromEntries(entries), deletions };
}

function itemDeletion(given: object, path: readonly string[]): Deletion {
  const item = Object.entries(given).find(([name]) => name !== "$patch");
  if (!item) throw unpatchable(`${path.join(".")}: a deleted list item needs a key that identifies it`);
  return { path, item };
}

/**
 * The value without what a deletion names. Like Talos, it throws `LO_CONFIG_PATCH` if that is not there, unless it is one of Talos's own
 * keys in a section that exists.
 */
export function remove(given: unknown, shape: Shape | undefined, deletion: Deletion, depth = 0): unknown {
  const { item, path } = deletion;
  const key = path[depth];
  if (key === undefined) return removeItem(given, deletion);
  const value = given ?? (shape?.keys && !shape.pointer ? {} : undefined);
  const inner = shapeAt(shape, key);
  if (!isMap(value) || !(Object.hasOwn(value, key) || (shape?.keys && inner))) {
    throw unpatchable(`${path.join(".")} cannot be deleted, because it does not exist`, "Remove the deletion");
  }
  return depth === path.length - 1 && !item ? without(value, key) : { ...value, [key]: remove(at(value, key), inner, deletion, depth + 1) };
}

function removeItem(list: unknown, { item: [key, value] = ["", ""], path }: Deletion): unknown[] {
  const items: readonly unknown[] = Array.isArray(list) ? list : [];
  const wanted = textOf(value);
  const index = wanted === undefined ? -1 : items.findIndex((one) => at(one, key) === wanted);
  if (index >= 0) return items.toSpliced(index, 1);
  throw unpatchable(`${path.join(".")} has no item with this ${key} to delete`, "Identify the item by a key with a string value");
}
