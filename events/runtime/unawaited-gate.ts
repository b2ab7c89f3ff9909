/** Comments, strings, templates, and regular expressions where a value may begin. */
const notCode =
  /\/\/.*|\/\*[\s\S]*?\*\/|"(?:\\.|[^"\\\n])*"|'(?:\\.|[^'\\\n])*'|`(?:\\[\s\S]|[^`\\])*`|(?<=(?:[=(,:!&|?[>]|\breturn) *)\/(?:\\.|\[[^\]\n]*\]|[^/\\[\n])+\//g;

/** Source text without its comments, and with an empty string in place of each literal. */
export const codeOf = (source: string): string => source.replace(notCode, (text) => (/^\/[/*]/.test(text) ? " " : '""'));

/** A call as a statement, or after `void`. */
const unawaited = (callee: string): RegExp =>
  new RegExp(String.raw`(?:(?:[;{})]|\belse|\n(?<!(?:=>|[=(]|\bawait)\s*))[ \t]*|\bvoid )${callee}\(\)[ \t]*(?:[;}]|$)`, "m");

const asMethod = unawaited(String.raw`[\w$.]+\.gate`);
/** `{ gate }` or `{ gate: name }`. */
const destructured = /[{,]\s*gate\s*(?::\s*(\w+)\s*)?[,}]/g;

/**
 * Guesses whether source code calls a permit's gate without waiting for it, as API version 1 taught. Such an act sends its request at once,
 * so its intent must be written before it begins. Only for functions that declare no version.
 */
export function leavesGateUnawaited(source: string): boolean {
  if (!source.includes("gate")) return false;
  const code = `\n${codeOf(source)}`;
  return asMethod.test(code) || code.matchAll(destructured).some(([, name = "gate"]) => unawaited(name).test(code));
}
