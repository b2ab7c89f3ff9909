// Errors keep their class across the bridge, because the runtime and functions decide by it.

import { RunLostError, TooLongError } from "#events";
import { RunEnd } from "#events/runtime/control.ts";
import * as errors from "#events/util/errors.ts";

const native = { AggregateError, DOMException, Error, RangeError, ReferenceError, SyntaxError, TypeError, URIError };

const prototypes: ReadonlyMap<string, object> = new Map(
  Object.entries({ ...errors, ...native, RunEnd, RunLostError, TooLongError }).flatMap(([name, { prototype }]) =>
    prototype === Error.prototype || prototype instanceof Error ? [[name, prototype]] : [],
  ),
);
const names: ReadonlyMap<object, string> = new Map(Array.from(prototypes, ([name, prototype]) => [prototype, name]));

/** The nearest class of an error that both processes know. */
export function classOf(error: object): string {
  const prototype: object = Object.getPrototypeOf(error);
  return names.get(prototype) ?? classOf(prototype);
}

/** An error of that class, still without its members. */
export const createError = (name: string): Error =>
  name === "DOMException" ? new DOMException() : Object.setPrototypeOf(new Error(), prototypes.get(name) ?? Error.prototype);
