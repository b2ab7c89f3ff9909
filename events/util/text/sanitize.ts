// Control characters can control a terminal, format characters can reverse a line or are invisible, and separators start a new line. The
// two joiners (U+200C and U+200D) are allowed, because Persian and Hindi need them.
const special = /[[\p{Cc}\p{Cf}\p{Zl}\p{Zp}]--[\u200c\u200d]]/gv;

/**
 * Makes a text from a device, a cluster or a person safe to print: it can no longer control a terminal, start a new line or reverse the
 * line's direction. Line breaks and tabs become spaces. Every other such character becomes a visible replacement character.
 */
export const harmless = (text: string): string => text.replace(special, (found) => (/[\t\n\u2028\u2029]/.test(found) ? " " : "\ufffd"));

/** Escapes the same characters in the strings of a JSON text. Parsing the result gives the original value. */
export const harmlessJson = (json: string): string =>
  json.replace(special, (found) =>
    found === "\n"
      ? found
      : [...Array(found.length).keys()].map((at) => `\\u${found.charCodeAt(at).toString(16).padStart(4, "0")}`).join(""),
  );

/** Shortens a text to `most` characters. */
export const cut = (text: string, most: number): string => (text.length > most ? `${text.slice(0, most - 1)}…` : text).toWellFormed();

/**
 * A message from a pod, a device or another program, as one line of at most `most` characters. It ends between words, because secrets are
 * masked later, and a part of a secret would not be recognised.
 */
export function excerpt(text: string, most: number): string {
  const line = harmless(text.trim().replace(/[\r\n]+/g, " "));
  const end = line.length > most ? Math.max(line.lastIndexOf(" ", most - 2), line.lastIndexOf('"', most - 2)) : -1;
  return cut(end > 0 ? `${line.slice(0, end + 1)}…` : line, most);
}
