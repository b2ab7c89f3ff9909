import { LightsoutError } from "#events";
import { at, isMap, maps, parseYaml } from "./documents.ts";

/** A file that another program must first turn into what Lightsout reads. */
export interface Foreign {
  /** Completes "the file is". */
  readonly is: string;
  readonly message: string;
  readonly fix: string;
  /** A checkout may hold it in this form only, while the real file is where Lightsout runs. */
  readonly standsIn: boolean;
}

/** What a user's file is meant to be. */
type Wanted = "a machine configuration" | "a talconfig.yaml";

/** The way for users of any tool. */
export const fromCluster = "import everything from the running cluster: lightsout init --cluster";

const ciphers: readonly (readonly [program: string, mark: RegExp])[] = [
  ["age", /^(age-encryption\.org\/|-----BEGIN AGE ENCRYPTED)/],
  ["git-crypt", /^.GITCRYPT/],
  ["Ansible Vault", /^.ANSIBLE_VAULT.{1,8};AES256/],
];

/** Whether a file that begins like this is encrypted as a whole. */
export const isCipher = (start: string): boolean => ciphers.some(([, mark]) => mark.test(start));

/** A text without any of these need not be parsed. A fleet may have thousands of bases. */
const anyMark = /ENC\[|\{[{%#]|#[{%]|\b(sops|clusterEndpoint|nodes)"?:|kind: Cluster\b/;
const sopsValue = /^ENC\[AES256_GCM,\S*\]$/;
/** A line that is a statement or a comment of Jinja, also with the delimiters that cluster templates give makejinja. */
const statement = /^[ \t]*(\{%|\{#|#%.*%#[ \t]*\r?$)/m;
/** An expression that is neither in a comment nor in quotes. YAML takes it for a map as a key. */
const bareExpression = /^[^#"']*\{[{%]/;
/** `{{ name }}` or `{{ name | filter }}`. Go's templates, which talhelper runs itself, have `{{ .Name }}` and `{{ end }}`. */
const expression = /\{\{-? ?(?!end\b|else\b)[A-Za-z_][\w.[\]'"]{0,200} ?(\||-?\}\})/;
/** Keys whose values are for other programs, which may have templates of their own. */
const freeText = /^(contents?|manifest|env|environment|pods|(nodeA|a)nnotations|patches|extra(Args|Config)|config(uration)?)$/;

/** Recognises a file that is encrypted, a template, or the input of another tool. */
export const foreignIn = (text: string, name: string): Foreign | undefined =>
  isCipher(text) || anyMark.test(text) ? recognise(text, attempt(text, name), name, "a machine configuration") : undefined;

/** Like `parseYaml`, and throws `LO_MACHINE_CONFIG` also for a file that `foreignIn` recognises. */
export function parseUsersYaml(text: string, name: string, wanted: Wanted = "a machine configuration"): unknown[] {
  const values = attempt(text, name);
  const foreign = recognise(text, values, name, wanted);
  if (foreign) throw new LightsoutError("LO_MACHINE_CONFIG", foreign.message, { hint: foreign.fix });
  if (!(values instanceof LightsoutError)) return values;
  if (wanted === "a machine configuration") throw values;
  throw new LightsoutError(values.code, values.message, { hint: `Check it with \`talhelper validate talconfig\`, or ${fromCluster}` });
}

function attempt(text: string, name: string): unknown[] | LightsoutError {
  try {
    return parseYaml(text, name);
  } catch (error) {
    if (error instanceof LightsoutError) return error;
    throw error;
  }
}

function recognise(text: string, values: readonly unknown[] | LightsoutError, name: string, wanted: Wanted): Foreign | undefined {
  const found = (is: string, todo: string, standsIn = false): Foreign => ({
    is,
    message: `${name} is ${is}, and Lightsout needs ${wanted} as plain YAML`,
    fix: `${todo}, or ${fromCluster}`,
    standsIn,
  });
  const encrypted = (program: string) => found(`encrypted with ${program}`, "Decrypt it into a file that only you can read", true);
  const template = (standsIn: boolean) =>
    found(/\{\{-? ?[.$]/.test(text) && !statement.test(text) ? "a Go template" : "a Jinja template", "Render it", standsIn);
  const cipher = ciphers.find(([, mark]) => mark.test(text));
  if (cipher) return encrypted(cipher[0]);
  if (values instanceof LightsoutError) {
    if (/^sops(:|_mac=)/m.test(text)) return encrypted("SOPS");
    return ownLines(text).some((line) => statement.test(line) || bareExpression.test(line)) ? template(false) : undefined;
  }
  if (values.some((one) => isMap(at(one, "sops"))) || hasValue(values, (one) => sopsValue.test(one))) return encrypted("SOPS");
  const isNamedSo = /\.(j2|jinja2?|tpl|tmpl)(\.ya?ml)?$/.test(name) && /\{[{%]|#[{%]/.test(text);
  const hasExpression = hasValue(values, (one) => !one.includes("\n") && expression.test(one), freeText);
  if (isNamedSo || hasExpression || /^[ \t]*#% *(if|for)\b/m.test(text)) return template(true);
  const [first] = values;
  if (at(first, "clusterEndpoint") !== undefined || maps(at(first, "nodes")).some(({ host, hostname }) => host && !hostname))
    return found("a topf file", "Add the machines to lightsout.yaml");
  if (at(first, "kind") === "Cluster" && isMap(at(first, "talos")))
    return found("an Omni cluster template", "Add the machines to lightsout.yaml");
  if (wanted === "a machine configuration" && at(first, "clusterName") !== undefined && Array.isArray(at(first, "nodes")))
    return found("a talhelper input file", "Specify a file generated by talhelper genconfig");
  return undefined;
}

/** The lines outside of block scalars, which hold the files and manifests of other programs. */
function ownLines(text: string): string[] {
  let blockAt = Number.POSITIVE_INFINITY;
  return text.split("\n").filter((line) => {
    const indent = line.search(/\S/);
    if (indent < 0 || indent > blockAt) return false;
    blockAt = /[:-] [|>][-+\d]{0,2}$/.test(line.trimEnd()) ? indent : Number.POSITIVE_INFINITY;
    return true;
  });
}

function hasValue(value: unknown, fits: (text: string) => boolean, except?: RegExp): boolean {
  if (typeof value === "string") return fits(value);
  if (!isMap(value) && !Array.isArray(value)) return false;
  return Object.entries(value).some(([key, item]) => !except?.test(key) && hasValue(item, fits, except));
}
