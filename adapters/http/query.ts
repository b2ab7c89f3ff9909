import type { z } from "zod";
import { issueText } from "./issues.ts";
import { ProblemError } from "./problem.ts";
import type { RouteSpec } from "./route.ts";

/**
 * Parses the query with the route's schema. Throws `LO_HTTP_QUERY` for an unknown name, a name that is given twice, and an invalid value.
 */
export function readQuery({ path, query }: Pick<RouteSpec, "path" | "query">, given: Readonly<Record<string, readonly string[]>>): unknown {
  const names = Object.keys(query?.shape ?? {});
  const hint = names.length > 0 ? `Supported parameters: ${names.join(", ")}` : "This path takes no query parameters";
  for (const [name, values] of Object.entries(given)) {
    if (!names.includes(name)) throw new ProblemError(400, "LO_HTTP_QUERY", `${name} is not a query parameter of ${path}`, { hint });
    if (values.length > 1) throw new ProblemError(400, "LO_HTTP_QUERY", `${name} is given ${values.length} times`, { hint });
  }
  if (!query) return {};
  const read = Object.fromEntries(Object.entries(given).map(([name, [text = ""]]) => [name, coerce(query.shape[name], text)]));
  const parsed = query.safeParse(read);
  if (parsed.success) return parsed.data;
  const detail = parsed.error.issues.map((issue) => issueText(issue, read)).join("; ");
  throw new ProblemError(400, "LO_HTTP_QUERY", detail, { hint });
}

/** The text itself if the schema accepts it, else the whole number, `true` or `false` that it spells. */
function coerce(schema: z.core.$ZodType | undefined, text: string): unknown {
  const plain = /^(true|false|0|[1-9]\d{0,15})$/.test(text) ? (JSON.parse(text) as unknown) : text;
  return (schema as z.ZodType | undefined)?.safeParse(text).success ? text : plain;
}
