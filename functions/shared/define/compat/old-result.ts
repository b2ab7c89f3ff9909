/**
 * In the first release, `takeOutOfService` returned the power state as a string. Since the second, it returns an object. No value can be
 * both, so a handler gets the string if it declares API version 1, or if it declares no version and compares the result with a string,
 * which an object never equals.
 */

import { codeOf, type FunctionSpec, type Step } from "#events";

/** Test runners rewrite the name to `(0, module.takeOutOfService)`. */
const call = String.raw`await\s+(?:\(0,\s*)?[\w$.]*takeOutOfService\)?\([^()]*\)`;
const assigned = new RegExp(String.raw`(\w+)\s*=\s*${call}(?!\s*\.)`, "g");

const comparesWithText = (source: string, value: string): boolean =>
  new RegExp(
    String.raw`(?<![\w$.])${value}\)?\s*[!=]==?\s*["']|["']\s*[!=]==?\s*\(?${value}(?![\w$]|\)?\??\.)|(?:switch\s*|["'],?\s*\]\.includes)\(${value}\)`,
  ).test(source);

const fields = "power|undone|isCordoned|left";
const readsField = (source: string, name: string): boolean => new RegExp(String.raw`\b${name}\??\.(${fields})\b`).test(source);

function expectsText(source: string): boolean {
  const names = Array.from(source.matchAll(assigned), ([, name = ""]) => name);
  if (names.some((name) => readsField(source, name))) return false;
  return [call, ...names].some((value) => comparesWithText(source, value));
}

/** Matches calls that work with the new result: the result is dropped or destructured, or one of its fields is read. */
const clearUse = new RegExp(String.raw`(?:[;{})]|\belse|\}\s*=)\s*${call}\s*(?=[;}]|$)|\(${call}\)\??\.(?:${fields})\b`, "gm");

/** How many calls of `takeOutOfService` in this source text may expect the old result. */
export function countUnclearResults(source: string): number {
  const code = codeOf(source);
  const rest = code.replace(assigned, (text, name: string) => (readsField(code, name) ? "" : text)).replace(clearUse, ";");
  return rest.match(/\btakeOutOfService(?:\)?\(|\s+as\b)/g)?.length ?? 0;
}

const guessed = new WeakMap<FunctionSpec["handler"], string>();

/** Returns the source text of a handler that was guessed to expect the old result, or `undefined` for any other handler. */
export const guessedOldResult = ({ handler }: FunctionSpec): string | undefined => guessed.get(handler);

/** Records that a handler was guessed, from this source text, to expect the old result. */
export const noteGuess = (handler: FunctionSpec["handler"], source: string): void => void guessed.set(handler, source);

const oldSteps = new WeakSet<Step>();

/** Whether these are the steps of a handler that expects the old result. */
export const wantsOldResult = (step: Step): boolean => oldSteps.has(step);

/** Returns the handler itself, unless it expects the old result. */
export function withOldResult(handler: FunctionSpec["handler"], apiVersion: FunctionSpec["apiVersion"]): FunctionSpec["handler"] {
  if (apiVersion ? apiVersion !== 1 : !expectsText(codeOf(String(handler)))) return handler;
  const wrapped: FunctionSpec["handler"] = (context) => {
    oldSteps.add(context.step);
    return handler(context);
  };
  if (!apiVersion) noteGuess(wrapped, String(handler));
  return wrapped;
}
