// Finds many texts in one pass. A regular expression cannot do this for secrets: V8 limits its size, and the error quotes the pattern.

/** Replaces each occurrence, from left to right. Where several searched texts start at one position, the longest counts. */
export type Replacer = (text: string, replacementOf: (found: string) => string) => string;

/** A hash of the last `width` characters. Each character is shifted out of its 32 bits after that many more, so it rolls by itself. */
const roll = (hash: number, code: number, width: number): number => (hash << Math.ceil(32 / width)) ^ code;

/** @param width the length of the shortest searched text, from 2 to 8. Texts are compared only where this many characters seem to match */
export function createReplacer(searched: readonly string[], width: number): Replacer {
  const hashOfStart = (text: string): number => {
    let hash = 0;
    for (let at = 0; at < width; at += 1) hash = roll(hash, text.charCodeAt(at), width);
    return hash;
  };
  const longestFirst = searched.toSorted((one, other) => other.length - one.length);
  const byStart = Map.groupBy(longestFirst, hashOfStart);

  return (text, replacementOf) => {
    let result = "";
    let copied = 0;
    let hash = 0;
    for (let end = 1; end <= text.length; end += 1) {
      hash = roll(hash, text.charCodeAt(end - 1), width);
      const start = end - width;
      const found = start < copied ? undefined : byStart.get(hash)?.find((candidate) => text.startsWith(candidate, start));
      if (found === undefined) continue;
      result += text.slice(copied, start) + replacementOf(found);
      copied = start + found.length;
    }
    return result + text.slice(copied);
  };
}
