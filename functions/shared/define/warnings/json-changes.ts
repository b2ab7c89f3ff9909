import { describe } from "./shapes.ts";

/** Limits the recursion, so that the search cannot overflow the stack. */
const maxDepth = 200;

/** A part of a value that is different after a round trip through JSON. */
export interface JsonChange {
  /** Such as `.items[0].at`; empty for the value itself. */
  readonly path: string;
  /** Such as `an instance of Date`. */
  readonly found: string;
}

/** Also true for the objects of another realm, in which some test runners execute code. */
function hasPlainPrototype(value: object): boolean {
  const prototype: unknown = Object.getPrototypeOf(value);
  return prototype === null || Object.getPrototypeOf(prototype) === null;
}

/**
 * Returns the first part of a step's result that a round trip through JSON changes. A member that is `undefined` does not count, because it
 * reads the same afterwards.
 */
export function findJsonChange(result: unknown): JsonChange | undefined {
  const visited = new Set<object>();
  function search(value: unknown, depth: number): JsonChange | undefined {
    if (value === null || typeof value === "string" || typeof value === "boolean" || Number.isFinite(value)) return undefined;
    if (typeof value !== "object" || !(Array.isArray(value) || hasPlainPrototype(value))) return { path: "", found: describe(value) };
    if (depth > maxDepth || visited.has(value)) return undefined;
    visited.add(value);
    for (const [key, item] of Array.isArray(value) ? value.entries() : Object.entries(value)) {
      const isIndex = typeof key === "number";
      const change = isIndex || item !== undefined ? search(item, depth + 1) : undefined;
      if (change) return { ...change, path: `${isIndex ? `[${key}]` : `.${key}`}${change.path}` };
    }
    return undefined;
  }
  return result === undefined ? undefined : search(result, 0);
}
