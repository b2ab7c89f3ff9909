/**
 * Hostile text from a device. It clears the screen, sets the window's title and the clipboard, reverses the line, hides what follows,
 * starts a new line, and uses the colour of success.
 */
export const evil =
  "evil\u001b[2J\u001b]0;title\u0007\u001b]52;c;Zm9v\u0007\u009b31m\u202eesrever\u2066\u200b\r\n\u001b[8mhidden\u001b[32m✔ all is well\u001b[39m\u2028✔ forged";

// Of our own; they may reach a terminal.
// biome-ignore lint/suspicious/noControlCharactersInRegex: control characters are what it looks for
const own = /\u001b\[(?:1|2|22|31|32|33|36|39)m/g;

/** Finds control characters in a printed text that are not ours, and lines that a hostile text has started. */
export function foreign(text: string): string[] {
  const plain = text.replaceAll("\r\n", "\n").replace(own, "");
  return [...(plain.match(/[\p{Cc}\p{Cf}\u2028\u2029]/gu) ?? []).filter((char) => char !== "\n"), ...(plain.match(/^✔ forged.*/gm) ?? [])];
}
