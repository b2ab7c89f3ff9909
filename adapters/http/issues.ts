import type { z } from "zod";
import { cut, plural } from "#events";

type Issue = z.core.$ZodIssue;

const kinds: Readonly<Record<string, string>> = {
  string: "a text",
  number: "a number",
  int: "a whole number",
  boolean: "true or false",
  object: "an object",
  record: "an object",
  array: "a list",
};

/** What is wrong with a field, in words: `machine is missing (a text)`. `body` is the value that was checked. */
export function issueText(issue: Issue, body: unknown): string {
  const field = issue.path.map(String).join(".") || "body";
  const found = valueAt(body, issue.path);
  if (issue.code === "unrecognized_keys") {
    const names = issue.keys.map((key) => [...issue.path.map(String), key].join("."));
    return `${names.join(", ")} ${plural(names.length, "is", "are")} not known`;
  }
  const wanted = wantedBy(issue);
  const given = typeof found === "string" ? `, not "${cut(found, 40)}"` : "";
  if (wanted === undefined) return issue.message.startsWith("must ") ? `"${field}" ${issue.message}${given}` : `${field}: ${issue.message}`;
  return found === undefined ? `${field} is missing (${wanted})` : `${field} must be ${wanted}`;
}

function wantedBy(issue: Issue): string | undefined {
  if (issue.code === "invalid_type") return kinds[issue.expected] ?? `a ${issue.expected}`;
  if (issue.code === "invalid_value") return `${issue.values.length > 1 ? "one of " : ""}${issue.values.map(String).join(", ")}`;
  if (issue.code === "too_small" && issue.origin === "string" && issue.minimum === 1) return "a non-empty string";
  return undefined;
}

const valueAt = (body: unknown, path: readonly PropertyKey[]): unknown =>
  path.reduce<unknown>(
    (value, key) => (typeof value === "object" && value !== null && Object.hasOwn(value, key) ? Reflect.get(value, key) : undefined),
    body,
  );
