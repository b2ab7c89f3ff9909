/** Functions to read JSON from other programs. Each accepts any value, and none of them throws. */

/** The value at a path of object keys; `undefined` if the path does not exist. Own properties only. */
export function field(value: unknown, ...path: string[]): unknown {
  let found = value;
  for (const key of path) {
    if (typeof found !== "object" || found === null || !Object.hasOwn(found, key)) return undefined;
    found = (found as Record<string, unknown>)[key];
  }
  return found;
}

export function items(value: unknown): readonly unknown[] {
  return Array.isArray(value) ? value : [];
}

export function text(value: unknown): string | undefined {
  return typeof value === "string" ? value : undefined;
}

/** The entries of an object whose values are strings. */
export function strings(value: unknown): Record<string, string> {
  if (typeof value !== "object" || value === null || Array.isArray(value)) return {};
  return Object.fromEntries(Object.entries(value).filter((entry): entry is [string, string] => typeof entry[1] === "string"));
}

/** The strings of an array. */
export const texts = (value: unknown): string[] => items(value).filter((one) => typeof one === "string");

/** The entries of an object. */
export const entries = (value: unknown): [string, unknown][] => (typeof value === "object" && value !== null ? Object.entries(value) : []);

/** The string at a path of object keys; empty if there is none. */
export const textAt = (value: unknown, ...path: string[]): string => text(field(value, ...path)) ?? "";
