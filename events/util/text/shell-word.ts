// Zsh expands a word that begins with `=`, and fish one that begins with `%`.
const plain = /^(?![=%])[\p{L}\p{M}\p{N}_@%+=:,./-]+$/u;

/**
 * Writes a value into a command that a person may type, as one word that bash, zsh and fish read alike. A plain word stays as it is.
 *
 * No quoting keeps a program from taking `-x` for a flag, so say what the value is unless it follows its option: a `path` then gets `./`,
 * and the `last` argument of a command gets `--` before it.
 */
export function shellWord(value: string, as?: "path" | "last"): string {
  if (as && value.startsWith("-")) return as === "path" ? shellWord(`./${value}`) : `-- ${shellWord(value)}`;
  if (plain.test(value)) return value;
  // Fish reads a backslash as an escape even between single quotes, so it stands outside of them, as the quote itself does.
  return value.replace(/(['\\])|[^'\\]+/g, (part, escaped) => (escaped ? `\\${part}` : `'${part}'`)) || "''";
}
