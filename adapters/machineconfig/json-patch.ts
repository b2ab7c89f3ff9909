import { isDeepStrictEqual } from "node:util";
import { at, type Document, isMap, unpatchable, without } from "./documents.ts";

/** Every `copy` can double the configuration, so its values are counted. */
const maxValues = 100_000;

/**
 * Applies a JSON patch (RFC 6902) as Talos does: only to a configuration of one document. Unlike the RFC, Talos reads a missing key of a
 * map as null, so `replace` sets it, and counts a negative index from the end. Throws `LO_CONFIG_PATCH`.
 */
export function applyJsonPatch(documents: readonly Document[], operations: readonly unknown[]): Document[] {
  if (documents.length !== 1) {
    throw unpatchable(
      `Talos accepts a JSON patch only for a single document, and there are ${documents.length}`,
      "Write a strategic merge patch",
    );
  }
  const patched = operations.reduce((root, operation, index) => {
    const changed = perform(root, operation, (what) => unpatchable(`operation ${index + 1}: ${what}`));
    if (count(changed) > maxValues) throw unpatchable(`after operation ${index + 1} it is too large or nested too deeply`);
    return changed;
  }, documents[0]);
  if (!isMap(patched)) throw unpatchable("the result is not a map");
  return [patched];
}

function count(value: unknown, depth = 0): number {
  if (depth > 64) return Number.POSITIVE_INFINITY;
  return isMap(value) || Array.isArray(value) ? Object.values(value).reduce<number>((sum, item) => sum + count(item, depth + 1), 1) : 1;
}

type Refusal = (what: string) => Error;

function perform(root: unknown, operation: unknown, refusal: Refusal): unknown {
  const [op, path, from, value = null] = ["op", "path", "from", "value"].map((key) => at(operation, key));
  if (op === "add") return locate(root, path, refusal, true).set(value);
  if (op === "replace") return locate(root, path, refusal).set(value);
  if (op === "remove") return locate(root, path, refusal).remove();
  if (op === "move" || op === "copy") {
    const source = locate(root, from, refusal);
    return locate(op === "move" ? source.remove() : root, path, refusal, true).set(source.value);
  }
  if (op !== "test") throw refusal("op must be add, remove, replace, move, copy or test");
  if (!isDeepStrictEqual(locate(root, path, refusal).value, value))
    throw refusal(`${String(path)} does not match the value in the test operation`);
  return root;
}

/** A place in a document. Its functions return the whole document with the change. */
interface Place {
  readonly value: unknown;
  set(value: unknown): unknown;
  remove(): unknown;
}

/** @param insert in a list, the place is before the item that the pointer names */
function locate(root: unknown, pointer: unknown, refusal: Refusal, insert = false): Place {
  if (typeof pointer !== "string" || !(pointer.startsWith("/") || (pointer === "" && !insert))) throw refusal("a path must begin with /");
  const missing = () => {
    throw refusal(`${pointer} does not exist`);
  };
  const [, ...keys] = pointer.split("/").map((key) => key.replaceAll("~1", "/").replaceAll("~0", "~"));
  return keys.reduce<Place>(
    ({ set, value }, key, depth) => {
      if (Array.isArray(value)) return inList(value, key, set, insert && depth === keys.length - 1) ?? missing();
      if (!isMap(value) || key in Object.prototype) return missing();
      const remove = Object.hasOwn(value, key) ? () => set(without(value, key)) : missing;
      return { value: at(value, key) ?? null, set: (item) => set({ ...value, [key]: item }), remove };
    },
    { value: root, set: (value) => value, remove: missing },
  );
}

function inList(list: readonly unknown[], key: string, set: Place["set"], insert: boolean): Place | undefined {
  const places = list.length + Number(insert);
  const given = key === "-" ? list.length : Number(/^-?\d+$/.exec(key)?.[0]);
  const index = given < 0 ? given + places : given;
  if (!(index >= 0 && index < places)) return undefined;
  return {
    value: list[index],
    set: (item) => set(list.toSpliced(index, insert ? 0 : 1, item)),
    remove: () => set(list.toSpliced(index, 1)),
  };
}
