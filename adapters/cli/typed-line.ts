// What completion must know of a shell's quoting. The shell itself could only read a typed line by running it.
import { shellWord } from "#plain";

// The last quote or escape of a line may be unfinished. Only fish has escapes between single quotes.
const parts = {
  posix: /(?<gap>\s+)|\\(?<escaped>.?)|'(?<single>[^']*)'?|"(?<double>(?:\\.|[^"\\])*)["\\]?|[^\s\\'"]+/gs,
  fish: /(?<gap>\s+)|\\(?<escaped>.?)|'(?<single>(?:\\.|[^'\\])*)['\\]?|"(?<double>(?:\\.|[^"\\])*)["\\]?|[^\s\\'"]+/gs,
};

/** The words of a line without their quoting; nothing is expanded. The last word is the one being typed, so it may be empty. */
export function readWords(line: string, syntax: keyof typeof parts): string[] {
  const words = [""];
  for (const { 0: part, groups: { double, escaped, gap, single } = {} } of line.trimStart().matchAll(parts[syntax])) {
    if (gap !== undefined) words.push("");
    else if (escaped === "\n") continue;
    else if (single !== undefined) words[words.length - 1] += syntax === "fish" ? single.replace(/\\(['\\])/g, "$1") : single;
    else words[words.length - 1] += escaped ?? double?.replace(/\\(["\\$`])/g, "$1") ?? part;
  }
  return words;
}

/** The last word of a line as it is typed. */
function lastWordOf(line: string, syntax: keyof typeof parts): string {
  const gap = [...line.matchAll(parts[syntax])].findLast(({ groups }) => groups?.gap);
  return line.slice(gap ? gap.index + gap[0].length : 0);
}

/** Whether fish completes a line to `word` literally. It quotes all but a first `~`, which it then takes for a home folder. */
export const staysInFish = (word: string, line: string): boolean => !word.startsWith("~") || /^['"\\]/.test(lastWordOf(line, "fish"));

/** The beginning of a word that bash takes literally, and the quote that has just been opened. */
const literalStart = /^(?:[^\\'"$`!*?[{~()<>|&;#]|\\.|'[^']*'|"(?:[^"\\$`!]|\\.)*")*(?<quote>['"]?)$/s;

/**
 * What bash must insert to complete a line to `word`, or nothing if no text can do that. Unlike zsh and fish, bash quotes nothing itself,
 * and replaces only what follows an open quote or a character such as `=` or `:`.
 *
 * @param replaced the end of `line` that bash replaces
 */
export function insertedByBash(word: string, line: string, replaced: string): string | undefined {
  const kept = line.slice(0, line.length - replaced.length);
  const start = lastWordOf(kept, "posix");
  const quote = literalStart.exec(start)?.groups?.quote;
  if (quote === undefined || !line.endsWith(replaced)) return undefined;
  const rest = word.slice(readWords(start, "posix").join("").length);
  // Bash merges the first quote with the open one, and would not close a text that ends in a quote of its own.
  if (quote === "'") return `'${rest.replaceAll("'", "'\\''")}'`;
  if (quote === '"') return `"${rest.replace(/["\\$`]/g, "\\$&").replaceAll("!", '"\\!"')}"`;
  // Of several words bash inserts the common beginning, which quotes around some of them would hide.
  return rest.replace(/./gsu, (letter) => (shellWord(`a${letter}`) === `a${letter}` ? letter : `\\${letter}`));
}
