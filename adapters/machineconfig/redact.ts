import { hidden } from "./arguments.ts";
import { isMap, parseDocuments } from "./documents.ts";
import { textOf } from "./scalars.ts";

/** These keys say which item an error is about. */
const identifying = new Set(["kind", "name", "op", "path"]);
const minLength = 4;

function valuesIn(value: unknown): string[] {
  if (Array.isArray(value)) return value.flatMap(valuesIn);
  if (isMap(value)) return Object.entries(value).flatMap(([key, item]) => (identifying.has(key) ? [] : valuesIn(item)));
  const text = textOf(value) ?? "";
  // A program may quote one line of a file, one item of a list, or the value of NAME=value. It escapes quotes and backslashes.
  const parts = text.includes("\n") ? text.split("\n") : text.split(/[,="\\]/);
  return [text, ...parts.map((part) => part.trim())];
}

/** Hides the values of a configuration in a log line of Talos or of one of its services. */
export function redact(message: string, config: string): string {
  const quoted = [...new Set(valuesIn(parseDocuments(config)))].filter((value) => value.length >= minLength && message.includes(value));
  return quoted.toSorted((a, b) => b.length - a.length).reduce((text, value) => text.replaceAll(value, hidden), message);
}
