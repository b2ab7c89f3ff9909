import { CST, Lexer } from "yaml";
import { LightsoutError } from "#events";

/** Stands where a value is not known. Its characters are of private use, so it is a scalar wherever YAML allows one. */
export const unknown = "\uE000";
const unknownEnd = "\uE001";
const markOf = (name: string): string => `${unknown}${name}${unknownEnd}`;

/** Whether no part of a text is unknown. */
export const isKnown = (text: string): boolean => !text.includes(unknown);

/** A text for people, with `${NAME}` for each variable without a value. */
export const shown = (text: string): string =>
  text.replace(/\uE000(?:([^\uE000\uE001]*)\uE001)?/g, (_, name?: string) => (name === undefined ? "…" : `\${${name}}`));

/** The variables of a talhelper set-up. */
export interface Variables {
  /** Fills them into a YAML text. What has no value becomes `unknown`. Throws `LO_TALHELPER` if the text grows beyond all measure. */
  fill(text: string, file: string): string;
  /** Names the variables that had no value, or one that talhelper may not share. */
  notes(): string[];
}

/** `$$`, `$NAME`, or `${NAME}` with anything after the name, as the library envsubst reads them. */
const reference = /\$(?:\$|(?!_(?!\w))([\p{L}\d_]+)|\{([\p{L}\d_]*)((?:\$\{\w*\}|[^}\n]){0,1000})(\}?))/gu;
const maxGrowth = 1024 * 1024;

/** @param talenv the texts of talenv.yaml and its kin. As in talhelper, a later one wins, and each wins over `env` */
export function createVariables(talenv: readonly string[], env: Readonly<Record<string, string | undefined>>): Variables {
  const ofFiles = new Map(talenv.flatMap((text) => [...readTalenv(text)]));
  const lacking = new Map<string, string>();
  const defaulted = new Set<string>();
  const inherited = new Set<string>();

  const lookUp = (name: string): string | undefined => {
    const written = ofFiles.get(name);
    // `sops exec-env` puts the values of an encrypted file into the environment.
    if ((written !== undefined && isKnown(written)) || !Object.hasOwn(env, name) || env[name] === undefined) return written;
    inherited.add(name);
    return env[name];
  };
  const expand = (file: string, [whole = "", bare, braced = "", rest = "", closed]: readonly (string | undefined)[]): string => {
    if (whole === "$$") return "$";
    const name = bare ?? braced;
    const missing = () => {
      if (!lacking.has(name)) lacking.set(name, file);
      return markOf(name);
    };
    const value = lookUp(name);
    // talhelper fails for an open brace, and garbles braces within braces.
    if (closed === "" || rest.includes("${") || (value !== undefined && !isKnown(value))) return missing();
    const [, colon, operator, other = ""] = /^(:?)([-=+])(.+)/.exec(rest) ?? [];
    const alternative = () => (/^\$\w+$/.test(other) ? expand(file, [other, other.slice(1)]) : other);
    if (operator !== undefined && value === undefined) defaulted.add(name);
    if (operator === "+") return value === undefined ? "" : alternative();
    if (operator !== undefined && (value === undefined || (colon && value === ""))) return alternative();
    return value || missing();
  };

  return {
    fill(text, file) {
      let growth = 0;
      return withPlainComments(text).replace(reference, (...match: string[]) => {
        const value = expand(file, match);
        growth += value.length;
        if (growth <= maxGrowth) return value;
        throw new LightsoutError("LO_TALHELPER", `The variables in ${file} have more than ${maxGrowth} characters`, {
          hint: "Shorten their values",
        });
      });
    },
    notes: () => [
      ...Array.from(lacking, ([name, file]) => {
        const todo = ofFiles.has(name)
          ? "if it is encrypted, run the import in sops exec-env; or replace it with its value"
          : "set it here or in talenv.yaml, or replace it with its value";
        return `\${${name}} comes from the environment and has no value, so the settings in ${file} that use it are skipped: ${todo}`;
      }),
      ...(defaulted.size > 0 ? [`Not set, so their defaults are used: ${[...defaulted].join(", ")}`] : []),
      ...(inherited.size > 0 ? [`Taken from the environment of this command: ${[...inherited].join(", ")}`] : []),
    ],
  };
}

/** talhelper reads no variables in comments. The comments stay, because some templates have their statements there. */
function withPlainComments(text: string): string {
  if (!text.includes("$")) return text;
  const markers: readonly string[] = [CST.DOCUMENT, CST.FLOW_END, CST.SCALAR];
  const tokens = [...new Lexer().lex(text)].map((token, index, all) => {
    if (all[index - 1] === CST.SCALAR) return token;
    return markers.includes(token) ? "" : token.startsWith("#") ? token.replaceAll("$", "") : token;
  });
  return tokens.join("");
}

const assignment = /^[ \t]*(?:export[ \t]+)?([\w.]+)[ \t]*[:=][ \t]*(?:"((?:[^"\\]|\\.){0,10000})"|'([^']*)'|(.*))/gm;

/** talhelper reads it as a `.env` file, with `:` or `=`. A value may use those above it. */
function readTalenv(text: string): Map<string, string> {
  const values = new Map<string, string>();
  const expanded = (value: string) =>
    value.replace(/\\(\$)|\$\{?([A-Z\d_]+)\}?/g, (_, escaped?: string, name = "") => escaped ?? values.get(name) ?? unknown);
  for (const [, name = "", double, single, plain = ""] of (text.split(/^sops:/m)[0] ?? "").matchAll(assignment)) {
    const written = double?.replace(/\\([^$])/g, (_, next: string) => (next === "n" ? "\n" : next)) ?? plain.split(/(?:^|\s)#/)[0] ?? "";
    // Each line could double the one above, so only short values are expanded.
    const value = single ?? (written.length > 1000 ? written : expanded(written)).trim();
    values.set(name, /^(ENC\[|[|>][-+]?$)/.test(value) || value.length > 100_000 ? unknown : value);
  }
  return values;
}
