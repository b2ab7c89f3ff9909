// biome-ignore-all lint/suspicious/noControlCharactersInRegex: these are what is filtered

/** A control sequence, a string command, another escape sequence, or one control character (ECMA-48, 5.3 to 5.6). */
const control = /\x1b\[[0-?]*[ -/]*[@-~]|\x1b[\]PX^_][^\x07\x1b\n]{0,256}(?:\x07|\x1b\\)|\x1b[ -/]*[0-~]|[\p{Cc}\p{Bidi_Control}]/gu;
/** The beginning of a sequence whose end has not arrived. */
const unfinished = /\x1b(?:\[[0-?]{0,64}[ -/]{0,4}|[\]PX^_][^\x07\x1b\n]{0,256}\x1b?|[ -/]{0,4})$/;
/**
 * Moves the cursor, erases, scrolls or colours. None of these makes a terminal answer, or reaches its title or clipboard.
 * `3J` would erase what the terminal has scrolled away, and a count of millions keeps some terminals busy for minutes.
 */
const draws = /^(?:[\b\t\n\r]|\x1b\[\d{0,3}(?:;\d{0,3}){0,15}[A-HK-MPSTXdfmrsu@]|\x1b\[0?[0-2]?J|\x1b\[\?(?:7|25)[hl]|\x1b[78DEM])$/;

/** Resets what the permitted sequences can have set: the scrolling region, colours, wrapping and the hidden cursor. */
export const resetScreen = "\x1b7\x1b[r\x1b8\x1b[0m\x1b[?7h\x1b[?25h";

/**
 * Returns a function that turns the next bytes of a console into text that is safe to print. For a `screen` it keeps what a firmware's
 * setup needs to draw; for `lines` it keeps only tabs and line feeds.
 */
export function createScreenFilter(target: "screen" | "lines"): (bytes: Uint8Array) => string {
  const decoder = new TextDecoder();
  const kept = target === "screen" ? draws : /^[\t\n]$/;
  let rest = "";
  return (bytes) => {
    const text = rest + decoder.decode(bytes, { stream: true });
    rest = unfinished.exec(text)?.[0] ?? "";
    return text.slice(0, text.length - rest.length).replace(control, (found) => (kept.test(found) ? found : ""));
  };
}
