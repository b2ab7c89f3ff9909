// A copy of another machine's configuration has a blank wherever that machine has a value of its own.
import { LightsoutError } from "#events";

export const blank = (what: string): string => `FILL-IN(${what})`;

/** The distinct blanks of a text, outside comment lines. */
export const blanksIn = (text: string): string[] => [...new Set(text.replace(/^ *#.*$/gm, "").match(/FILL-IN\([\w .:/]{1,80}\)/g))];

/** Throws `LO_MACHINE_CONFIG` with every blank of these files. */
export function requireNoBlanks(files: readonly string[], texts: readonly string[]): void {
  const open = texts.flatMap((text, index) => {
    const blanks = text.includes("FILL-IN") ? blanksIn(text) : [];
    return blanks.length === 0 ? [] : `${files[index]} still has ${blanks.join(", ")}`;
  });
  if (open.length > 0) throw new LightsoutError("LO_MACHINE_CONFIG", open.join("; "), { hint: "Replace each with this machine's value" });
}
