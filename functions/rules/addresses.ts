import { isIP } from "node:net";

/** An IP address as the host of a URL has it, so that two spellings are equal; `undefined` if the text is not an address. */
export function plainAddress(text: string): string | undefined {
  if (isIP(text) === 4) return text;
  return isIP(text) === 6 && !text.includes("%") ? new URL(`http://[${text}]`).hostname : undefined;
}
