/** Comments, strings, templates, and regular expressions where a value may begin. */
const notCode =
  /\/\/.*|\/\*[\s\S]*?\*\/|"(?:\\.|[^"\\\n])*"|'(?:\\.|[^'\\\n])*'|`(?:\\[\s\S]|[^`\\])*`|(?<=(?:[=(,:!&|?[>]|\breturn) *)\/(?:\\.|\[[^\]\n]*\]|[^/\\[\n])+\//g;

/** Source text without its comments, and with an empty string in place of each literal. */
export const codeOf = (source: string): string => source.replace(notCode, (text) => (/^\/[/*]/.test(text) ? " " : '""'));

/** Matches a call whose result is dropped: a statement of its own, or the operand of `void`. */
const unawaited = (callee: string): RegExp =>
  new RegExp(String.raw`(?:(?:[;{})]|\belse|\n(?<!(?:=>|[=(]|\bawait)\s*))[ \t]*|\bvoid )${callee}\(\)[ \t]*(?:[;}]|$)`, "m");

const asMethod = unawaited(String.raw`[\w$.]+\.gate`);
/** Matches `{ gate }` or `{ gate: name }`. */
const destructured = /[{,]\s*gate\s*(?::\s*(\w+)\s*)?[,}]/g;

/**
 * Guesses whether source code calls a permit's gate without awaiting it, as was usual in API version 1. Such an action sends its request
 * immediately, so its intent must be written before the action begins. Used only for functions that declare no API version.
 */
export function leavesGateUnawaited(source: string): boolean {
  if (!source.includes("gate")) return false;
  const code = `\n${codeOf(source)}`;
  return asMethod.test(code) || code.matchAll(destructured).some(([, name = "gate"]) => unawaited(name).test(code));
}
