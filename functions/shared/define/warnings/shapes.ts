// Checks at run time that the arguments of a call match its declared types.
import { type EventDefinition, type FunctionWarning, isDuration, isObject, nearest } from "#events";

/** A warning without its location. */
export type Mistake = Omit<FunctionWarning, "at">;

export const located = (mistake: Mistake, at: string | undefined): FunctionWarning => ({ ...(at && { at }), ...mistake });

/** Returns the mistakes in a value. `name` is the name of the argument or option that holds the value. */
export type Shape = (value: unknown, name: string) => Mistake[];

/** A shape for each member of a type, so that a new option does not compile without one. */
export type ShapesOf<Options> = Readonly<Record<keyof Options, Shape>>;

/** Longer strings are not quoted at all, because a truncated secret could not be masked. */
const longestQuote = 60;

/** Describes a value for the text of a warning. */
export function describe(value: unknown): string {
  if (typeof value === "string") return value.length > longestQuote ? "a long string" : JSON.stringify(value);
  if (typeof value === "function") return "a function";
  if (typeof value !== "object" || value === null) return String(value);
  if (Array.isArray(value)) return "a list";
  const type: unknown = value.constructor?.name;
  return typeof type === "string" && type !== "" && type !== "Object" ? `an instance of ${type}` : "an object";
}

const wrong = (value: unknown, name: string, expected: string): Mistake => ({
  text: `${name} is ${value === undefined ? "missing" : describe(value)}`,
  fix: `Set ${name} to ${expected}`,
});

const shape =
  (expected: string, fits: (value: unknown) => boolean): Shape =>
  (value, name) =>
    fits(value) ? [] : [wrong(value, name, expected)];

export const isEvent = (value: unknown): value is EventDefinition => isObject(value) && typeof value.type === "string" && "schema" in value;

export const anything: Shape = () => [];
export const text = shape("a string", (value) => typeof value === "string");
export const flag = shape("true or false", (value) => typeof value === "boolean");
export const count = shape("a whole number", (value) => Number.isInteger(value) && Number(value) >= 0);
export const callback = shape("a function", (value) => typeof value === "function");
export const object = shape("an object", isObject);
export const duration = shape('a duration such as "90s" or "5m"', (value) => typeof value === "string" && isDuration(value));
export const rate = shape('a rate such as "2/6h"', (value) => typeof value === "string" && isDuration(/^\d+\/(.*)/.exec(value)?.[1] ?? ""));
export const schema = shape("a schema such as z.string()", (value) => isObject(value) && typeof value.safeParse === "function");
export const event = shape("an event that you import or define, such as defineMachineEvent(…)", isEvent);

export const optional =
  (inner: Shape): Shape =>
  (value, name) =>
    value === undefined ? [] : inner(value, name);

export const oneOf =
  (...choices: readonly string[]): Shape =>
  (value, name) => {
    if (typeof value === "string" && choices.includes(value)) return [];
    const [near] = nearest(typeof value === "string" ? value : "", choices, 1);
    return [wrong(value, name, near ? `"${near}"` : `one of ${choices.join(", ")}`)];
  };

export const listOf =
  (item: Shape): Shape =>
  (value, name) =>
    Array.isArray(value) ? value.flatMap((one, index) => item(one, `${name}[${index}]`)) : [wrong(value, name, "a list")];

export const recordOf =
  (item: Shape): Shape =>
  (value, name) =>
    isObject(value) ? Object.entries(value).flatMap(([key, one]) => item(one, `${name}.${key}`)) : object(value, name);

/** Option names from other workflow engines, mapped to ours. They are spelled too differently for `nearest` to find. */
const synonyms: ReadonlyMap<string, readonly string[]> = new Map([
  ["retries", ["attempts"]],
  ["timeout", ["within"]],
  ["interval", ["every"]],
  ["concurrency", ["skipIfRunning"]],
  ["tz", ["timezone"]],
]);

/**
 * Returns the shape of an object with these members.
 *
 * @param mayHaveMore the object may keep its own state, so only a name that is close to a known one is a mistake
 */
export const options =
  (members: Readonly<Record<string, Shape>>, mayHaveMore = false): Shape =>
  (value, name) => {
    if (!isObject(value)) return object(value, name);
    const known = Object.keys(members);
    const prefix = name === "options" ? "" : `${name}.`;
    const unknown = Object.keys(value).flatMap((key): Mistake[] => {
      if (known.includes(key) || value[key] === undefined) return [];
      const near = nearest(key, known, 1)[0] ?? synonyms.get(key)?.find((one) => known.includes(one));
      if (mayHaveMore && (near === undefined || near in value)) return [];
      const fix = near ? `Replace ${key} with ${near}` : `Remove ${key}. The options are ${known.join(", ")}`;
      return [{ text: `${prefix}${key} is not an option`, fix }];
    });
    return [...unknown, ...Object.entries(members).flatMap(([key, member]) => member(value[key], prefix + key))];
  };

/** The parameters of a call by name, in order. */
export type Signature = Readonly<Record<string, Shape>>;

/** Returns the mistakes in the arguments of a call. */
export function mistakesInCall(call: string, signature: Signature, args: readonly unknown[]): Mistake[] {
  const names = Object.keys(signature);
  const mistakes = Object.entries(signature).flatMap(([name, parameter], index) => parameter(args[index], name));
  const extra = args.slice(names.length).find((arg) => arg !== undefined);
  if (extra !== undefined) mistakes.push({ text: `${describe(extra)} is an argument too many`, fix: `Call ${call}(${names.join(", ")})` });
  return mistakes.map((mistake) => ({ ...mistake, text: `${call}: ${mistake.text}` }));
}
