import { LightsoutError } from "#events";
import { isMap } from "./documents.ts";
import { needsQuotes, Unquoted } from "./scalars.ts";

/**
 * Writes YAML byte for byte as the Image Factory does, since a schematic's id is the hash of that text. A `Map` keeps the order of its
 * keys; those of an object are sorted. Throws `LO_SCHEMATIC` for the few values whose spelling is not certain.
 */
export const factoryYaml = (value: ReadonlyMap<string, unknown>): string => `${members(value, 0).join("\n")}\n`;

/** The entries of a map or the items of a list, each without the indentation of its first line. */
function members(value: unknown, indent: number): string[] {
  const line = (depth: number) => `\n${" ".repeat(depth)}`;
  if (Array.isArray(value)) return value.map((item) => `- ${members(item, indent + 2).join(line(indent + 2)) || leaf(item, indent + 2)}`);
  const entries = value instanceof Map ? [...value] : Object.entries(isMap(value) ? value : {}).toSorted(([a], [b]) => compareKeys(a, b));
  const deeper = indent + 4 - (indent % 4);
  return entries.map(([key, item]) => {
    if (!/^[A-Za-z_][\w./-]{0,100}$/.test(key) || /^(true|false|null)$/i.test(key)) throw uncertain(`the key ${JSON.stringify(key)}`);
    const below = members(item, deeper).map((member) => line(deeper) + member);
    return `${text(key, deeper)}:${below.join("") || ` ${leaf(item, deeper)}`}`;
  });
}

/** Digits are compared as numbers. Letters come after other characters, except after a digit. */
function compareKeys(a: string, b: string): number {
  let same = 0;
  while (same < a.length && a[same] === b[same]) same += 1;
  const [left, right] = [a.slice(same), b.slice(same)];
  if (left === "" || right === "") return a.length - b.length;
  const shared = /\d{0,20}$/.exec(a.slice(0, same))?.[0] ?? "";
  const letter = (rest: string) => Number(/^[a-z]/i.test(rest));
  const digits = (rest: string) => shared + (/^\d*/.exec(rest)?.[0] ?? "");
  const byLetter = (letter(left) - letter(right)) * (shared === "" ? 1 : -1);
  return byLetter || Number(digits(left)) - Number(digits(right)) || digits(left).length - digits(right).length || (left < right ? -1 : 1);
}

function leaf(given: unknown, indent: number): string {
  if (typeof given === "string") return text(given, indent);
  if (Array.isArray(given)) return "[]";
  if (isMap(given)) return "{}";
  const value = given instanceof Unquoted ? given.value : given;
  if (value instanceof Date) {
    if (String(given).includes(":")) throw uncertain("a time of day");
    return value.toISOString().replace(".000", "");
  }
  const float = typeof value === "number" && !Number.isSafeInteger(given);
  if (float && !(Math.abs(value) >= 1e-4 && Math.abs(value) < 1e6)) throw uncertain(`the number ${String(given)}`);
  return String(value);
}

function text(value: string, indent: number): string {
  if (/[^\n -~\u00a1-\u2027\u2030-\ud7ff]/.test(value)) throw uncertain("a string with tabs, control characters or emoji");
  if (value.includes("\n")) {
    if (/^\s| \n| $|\n\n$/.test(value)) throw uncertain("a multi-line string with surrounding whitespace or trailing spaces on a line");
    return `|${value.endsWith("\n") ? "" : "-"}\n${value.replace(/\n$/, "").replace(/^(?=.)/gm, " ".repeat(indent))}`;
  }
  if (needsQuotes(value)) return `"${value}"`;
  return /^([ #,[\]{}&*!|>'"%@`]|[-?]( |$)|---|\.\.\.)|:( |$)| #| $/.test(value) ? `'${value.replaceAll("'", "''")}'` : value;
}

const uncertain = (what: string) =>
  new LightsoutError(
    "LO_SCHEMATIC",
    `The schematic's id cannot be computed: Lightsout cannot predict how the Image Factory serializes ${what}`,
    {
      hint: "Send the schematic to the Image Factory (POST /schematics) and use the id that it returns",
    },
  );
