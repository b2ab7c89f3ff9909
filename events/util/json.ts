/** A value that can be journaled: it is unchanged after a round trip through JSON. */
export type Json = string | number | boolean | null | readonly Json[] | { readonly [key: string]: Json | undefined };

/** A step's result: JSON, or nothing. */
export type StepResult = Json | undefined;

/** Converts a value to JSON text with sorted keys, so that equal values give equal text and equal digests. */
export function canonical(value: unknown): string {
  if (Array.isArray(value)) return `[${value.map(canonical).join(",")}]`;
  if (value === null || typeof value !== "object") return JSON.stringify(value) ?? "null";
  const entries = Object.entries(value).filter(([, item]) => item !== undefined);
  return `{${entries
    .sort(([a], [b]) => (a < b ? -1 : 1))
    .map(([key, item]) => `${JSON.stringify(key)}:${canonical(item)}`)
    .join(",")}}`;
}

/** Whether two values have the same JSON, whatever the order of their keys. Compares them directly first, because that is faster. */
export const isSameJson = (one: unknown, other: unknown): boolean => isCopy(one, other) || canonical(one) === canonical(other);

function isCopy(one: unknown, other: unknown): boolean {
  if (one === other) return true;
  if (Array.isArray(one)) return Array.isArray(other) && one.length === other.length && one.every((item, at) => isCopy(item, other[at]));
  if (!isPlain(one) || !isPlain(other)) return false;
  for (const key in one) if (one[key] !== other[key] && !isCopy(one[key], other[key])) return false;
  for (const key in other) if (!Object.hasOwn(one, key)) return false;
  return true;
}

/** Whether the value is an object, and neither `null` nor an array. */
export const isObject = (value: unknown): value is Readonly<Record<string, unknown>> =>
  typeof value === "object" && value !== null && !Array.isArray(value);

/** Whether the value is a plain object, and not an instance of a class. */
export const isPlain = (value: unknown): value is Readonly<Record<string, unknown>> =>
  typeof value === "object" && value?.constructor === Object;

/** Removes keys whose value is `undefined`. */
export function present<T extends object>(given: T): { [Key in keyof T]: Exclude<T[Key], undefined> } {
  return Object.fromEntries(Object.entries(given).filter(([, item]) => item !== undefined)) as {
    [Key in keyof T]: Exclude<T[Key], undefined>;
  };
}

/** Parses JSON; `undefined` if it is not valid. The parser's error would quote the text, which may repeat a secret. */
export function jsonOf(text: string): unknown {
  try {
    return JSON.parse(text);
  } catch {
    return undefined;
  }
}
