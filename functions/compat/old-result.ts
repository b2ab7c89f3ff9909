/**
 * The first release's `takeOutOfService` returned the state of power, and the second's an object. No value is both, so a handler that
 * compares the result with a text, which is never true of an object, gets the old one.
 */

import type { FunctionSpec, Step } from "#events";

/** Test runners rewrite the name to `(0, module.takeOutOfService)`. */
const call = String.raw`await\s+(?:\(0,\s*)?[\w$.]*takeOutOfService\)?\([^()]*\)`;
const assigned = new RegExp(String.raw`(\w+)\s*=\s*${call}(?!\s*\.)`, "g");

const comparesWithText = (source: string, value: string): boolean =>
  new RegExp(String.raw`(?<![\w$.])${value}\)?\s*[!=]==?\s*["']|switch\s*\(${value}\)`).test(source);

function expectsText(source: string): boolean {
  const names = Array.from(source.matchAll(assigned), ([, name = ""]) => name);
  if (names.some((name) => new RegExp(String.raw`\b${name}\??\.(power|undone|isCordoned|left)\b`).test(source))) return false;
  return [call, ...names].some((value) => comparesWithText(source, value));
}

const oldSteps = new WeakSet<Step>();

/** Whether these are the steps of a handler that expects the old result. */
export const wantsOldResult = (step: Step): boolean => oldSteps.has(step);

/** Returns the handler itself, unless it expects the old result. */
export function withOldResult(handler: FunctionSpec["handler"]): FunctionSpec["handler"] {
  if (!expectsText(String(handler))) return handler;
  return (context) => {
    oldSteps.add(context.step);
    return handler(context);
  };
}
