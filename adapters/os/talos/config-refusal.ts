import { Code, ConnectError } from "@connectrpc/connect";
import { isPair, parseAllDocuments, visit } from "yaml";

const hidden = "(hidden)";

/** Names of document types, which are not secret. */
const typeName = /^(v1alpha1|[A-Z][A-Za-z\d]*Config)$/;

/** Whether the machine has sent this error. Others arise on our side. */
export const isAnswer = (error: unknown): error is ConnectError => error instanceof ConnectError && error.metadata.has("grpc-status");

/** Removes the values of `config` from the error with which a machine has refused it. Other errors are returned unchanged. */
export function withoutValues(error: unknown, config: string): unknown {
  if (!isAnswer(error)) return error;
  // Before 1.13 a machine in maintenance answers Unknown to a configuration that it cannot read, although it has done nothing.
  const code = error.rawMessage.startsWith("failed to parse config") ? Code.InvalidArgument : error.code;
  return new ConnectError(reasonIn(error.rawMessage, config), code, { "grpc-status": String(code) });
}

/** From 1.14 on a machine compares a configuration with the volumes that it has. A wiped machine has none. */
const aboutOwnVolumes = /migrating (an existing|a) system volume .* is not supported$/;

/** Talos says this only of a configuration that has passed all its checks. */
export const asksForReboot = (message: string): boolean => message.startsWith("this config change can't be applied in immediate mode");

/** What the refusal of a dry run says against installing `config`, without its values; `undefined` if it says nothing against that. */
export function objectionIn(message: string, config: string): string | undefined {
  if (asksForReboot(message)) return undefined;
  const lines = message.split("\n");
  const others = lines.filter((line) => !aboutOwnVolumes.test(line));
  const reason = reasonIn(others.join("\n"), config).slice(0, 500);
  return reason === "" && others.length < lines.length ? undefined : reason;
}

/** Talos appends a diff or the unknown part of the configuration to its reason, and repeats single values with and without quotes. */
export function reasonIn(message: string, config: string): string {
  const [reason = "", unknown = ""] = message.replace(/\bdiff:.*/is, "").split(/(?<=unknown keys found during decoding:)/);
  const isHarmless = (word: string) => typeName.test(word) || (/^\w+$/.test(word) && !config.includes(word));
  let shown = reason.replace(/"(?:[^"\\]|\\.)*"|`[^`]*`/g, (quoted) => (isHarmless(quoted.slice(1, -1)) ? quoted : hidden));
  for (const value of valuesOf(config)) shown = hide(value, shown);
  const keys = new Set(scalarsOf(unknown).map(({ path }) => path));
  return `${shown.replace(/(\* )?(v1alpha1\.Config: )?\d+ errors? occurred:/g, "")} ${[...keys].join(", ")}`.replace(/\s+/g, " ").trim();
}

/** A short value is hidden only as a whole word, because it is part of many other words. */
const hide = (value: string, text: string) =>
  text.replaceAll(value, (_, at: number) =>
    value.length < 8 && /\w/.test(text.charAt(at - 1) + text.charAt(at + value.length)) ? value : hidden,
  );

/** The values that may be secrets, longest first. Booleans, small numbers and the machine's type are also in Talos's own sentences. */
const valuesOf = (config: string): string[] =>
  scalarsOf(config)
    .filter(({ path }) => path !== "machine.type")
    .flatMap(({ value }) => value.split("\n").map((line) => line.trim()))
    .filter((value) => !/^(true|false|\d{1,3}|\W{0,2})$/.test(value) && !typeName.test(value))
    .sort((a, b) => b.length - a.length);

/** A missing space after a colon makes a value part of its key. */
const nameOf = (key: unknown) => String(key).replace(/[:= ].*/s, "…");

/** Every value in a YAML text, with the keys that lead to it. An empty list or map counts as an empty value. */
function scalarsOf(yaml: string): { path: string; value: string }[] {
  const found: { path: string; value: string }[] = [];
  for (const document of parseAllDocuments(yaml, { schema: "failsafe", prettyErrors: false })) {
    const add = (above: readonly unknown[], value: string) =>
      void found.push({ path: above.flatMap((node) => (isPair(node) ? nameOf(node.key) : [])).join("."), value });
    visit(document, {
      Scalar: (place, { value }, above) => (place === "key" ? undefined : add(above, String(value))),
      Collection: (_, { items }, above) => (items.length > 0 ? undefined : add(above, "")),
    });
  }
  return found;
}
