import { Code, ConnectError } from "@connectrpc/connect";
import { isPair, parseAllDocuments, visit } from "yaml";

const hidden = "(hidden)";

/** Names of document types, which are no secret. */
const typeName = /^(v1alpha1|[A-Z][A-Za-z\d]*Config)$/;

/** Removes the values of `config` from the error with which a machine has refused it. Other errors are returned unchanged. */
export function withoutValues(error: unknown, config: string): unknown {
  if (!(error instanceof ConnectError) || !error.metadata.has("grpc-status")) return error;
  // Before 1.13 a machine in maintenance answers Unknown to a configuration that it cannot read, although it has done nothing.
  const code = error.rawMessage.startsWith("failed to parse config") ? Code.InvalidArgument : error.code;
  return new ConnectError(reasonIn(error.rawMessage, config), code, { "grpc-status": String(code) });
}

/** Talos appends a diff or the unknown part of the configuration to its reason, and repeats single values with and without quotes. */
function reasonIn(message: string, config: string): string {
  const [reason = "", unknown = ""] = message.replace(/\bdiff:.*/is, "").split(/(?<=unknown keys found during decoding:)/);
  const isHarmless = (word: string) => typeName.test(word) || (/^\w+$/.test(word) && !config.includes(word));
  let shown = reason.replace(/"(?:[^"\\]|\\.)*"|`[^`]*`/g, (quoted) => (isHarmless(quoted.slice(1, -1)) ? quoted : hidden));
  for (const value of valuesOf(config)) shown = shown.replaceAll(value, hidden);
  const keys = new Set(scalarsOf(unknown).map(({ path }) => path));
  return `${shown.replace(/(\* )?(v1alpha1\.Config: )?\d+ errors? occurred:/g, "")} ${[...keys].join(", ")}`.replace(/\s+/g, " ").trim();
}

/** The values that may be secrets, longest first. Short ones and the machine's type are also words of Talos's own sentences. */
const valuesOf = (config: string): string[] =>
  scalarsOf(config)
    .filter(({ path }) => path !== "machine.type")
    .flatMap(({ value }) => value.split("\n").map((line) => line.trim()))
    .filter((value) => value.length >= 8 && !typeName.test(value))
    .sort((a, b) => b.length - a.length);

/** Every value in a YAML text, with the keys that lead to it. An empty list or map counts as an empty value. */
function scalarsOf(yaml: string): { path: string; value: string }[] {
  const found: { path: string; value: string }[] = [];
  for (const document of parseAllDocuments(yaml, { schema: "failsafe", prettyErrors: false })) {
    const add = (above: readonly unknown[], value: string) =>
      void found.push({ path: above.flatMap((node) => (isPair(node) ? String(node.key) : [])).join("."), value });
    visit(document, {
      Scalar: (place, { value }, above) => (place === "key" ? undefined : add(above, String(value))),
      Collection: (_, { items }, above) => (items.length > 0 ? undefined : add(above, "")),
    });
  }
  return found;
}
