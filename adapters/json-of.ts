/** Parses JSON; `undefined` if it is not valid. The parser's error would quote the text, which may repeat a secret. */
export function jsonOf(text: string): unknown {
  try {
    return JSON.parse(text);
  } catch {
    return undefined;
  }
}
