/**
 * The first release's `takeOutOfService` returned the state of power, and the second's an object. No value is both, so a handler gets the
 * old one if it declares API version 1, or declares none and compares the result with a text, which is never true of an object.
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

/** Uses that need no guess: the result is dropped or destructured, or one of its fields is read. */
const clearUse = new RegExp(String.raw`(?:[;{})]|\belse|\}\s*=)\s*${call}\s*(?=[;}]|$)|\(${call}\)\??\.(?:${fields})\b`, "gm");

/** How many calls of `takeOutOfService` in this source text may expect the old result. */
export function countUnclearResults(source: string): number {
  const code = codeOf(source);
  const rest = code.replace(assigned, (text, name: string) => (readsField(code, name) ? "" : text)).replace(clearUse, ";");
  return rest.match(/\btakeOutOfService(?:\)?\(|\s+as\b)/g)?.length ?? 0;
}

const guessed = new WeakMap<FunctionSpec["handler"], string>();

/** The source text of a handler that gets the old result by a guess. */
export const guessedOldResult = ({ handler }: FunctionSpec): string | undefined => guessed.get(handler);

/** Notes that a handler gets the old result by a guess from this source text. */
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
