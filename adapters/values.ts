import { inspect } from "node:util";
import { z } from "zod";
import { readHost } from "./url-host.ts";

// Reads the values in `lightsout.yaml`. Each reader is a zod schema that says what to write instead, and describes itself to editors.

/** What the file of a secret contains now, or why it cannot be used. */
export type Reread = { readonly value: string; readonly problem?: never } | { readonly problem: string; readonly value?: never };

/** A value that is never shown: as text, as JSON and in `console.log` it is `‹secret›`. Only `reveal` returns it. */
export class Secret {
  #value: string | (() => string);
  readonly #reread: (() => Reread | undefined) | undefined;
  /** @param value the value, or a function that reads it when it is needed for the first time */
  constructor(value: string | (() => string), reread?: () => Reread | undefined) {
    this.#value = value;
    this.#reread = reread;
  }
  /** Reads its file again, without changing what `reveal` returns. `undefined` if it is not from a regular file. */
  reread(): Reread | undefined {
    return this.#reread?.();
  }
  /** Returns the value itself. Only pass it to the device, and never to anything that is stored or logged. */
  reveal(): string {
    if (typeof this.#value === "function") this.#value = this.#value();
    return this.#value;
  }
  toString(): string {
    return "‹secret›";
  }
  toJSON(): string {
    return "‹secret›";
  }
  [inspect.custom](): string {
    return "‹secret›";
  }
}

/** Formats a value for a message: one short line without control characters and without the credentials in a URL. */
export function shown(value: unknown): string {
  if (Array.isArray(value)) return "a list";
  if (typeof value !== "string") return value === undefined ? "nothing" : "a map";
  // A password may contain any character. So everything before the last @ may be part of one, and so may anything after a colon that is not
  // a port.
  const plain = /^\s*\w+:\/\/([\w.-]+|\[[\da-fA-F:.]+\])(:\d+)?(\/[^@]*)?$/.test(value);
  const text = (plain ? value : value.replace(/^(\w+:\/\/)?.*@/s, "$1…@").replace(/^(\s*\w+:\/\/)(?!…@).*/s, "$1…")).replace(
    /[\p{Cc}\p{Cf}\p{Cs}]/gu,
    "?",
  );
  return `"${text.length > 60 ? `${text.slice(0, 57)}…` : text}"`;
}

/** Why a text is not accepted. `why` completes a sentence that begins with the text, and `fix` says what to write instead. */
export class Refused {
  readonly why: string;
  readonly fix: string;
  constructor(why: string, fix: string) {
    this.why = why;
    this.fix = fix;
  }
}

/** The JSON Schema of a value, for editors. It may accept more than `read` does, but never less, except for spaces around a text. */
interface Written {
  readonly type?: string | readonly string[];
  readonly pattern?: string;
  readonly enum?: readonly (string | number | boolean)[];
  readonly minimum?: number;
  readonly exclusiveMinimum?: number;
  readonly maximum?: number;
  readonly minLength?: number;
  readonly maxLength?: number;
  readonly examples?: readonly (string | number)[];
  readonly anyOf?: readonly Written[];
}

// Values are read as text, even if YAML treats them as numbers or booleans.
const scalar = { type: ["string", "number", "boolean"], minLength: 1 };

/** The JSON Schema of any single value except a reference. References are only read for secrets. */
export const anyWord: Written = { ...scalar, pattern: "^(?!\\s*\\$\\{(env|file):[^}]*\\}\\s*$)" };

const reference = { type: "string", pattern: "^\\$\\{(env|file):[^}]+\\}$", examples: [`\${env:NAME}`, `\${file:path}`] };

/** The JSON Schema of a text that matches `grammar`. */
export const like = (grammar: RegExp, ...examples: readonly string[]): Written => ({
  type: "string",
  pattern: grammar.source,
  ...(examples.length > 0 && { examples }),
});

/** The JSON Schema of a word that matches `grammar`, and that YAML may read as a number, such as `12` or `1.5`. */
export const word = (grammar: RegExp, ...examples: readonly string[]): Written => ({ ...like(grammar, ...examples), type: scalar.type });

/**
 * A value that is written as one text. `read` returns the value, or why the text is refused.
 *
 * @param form how to write the value, for messages: `a whole number, such as 443`
 * @param written the JSON Schema of the value; default: any single value
 */
export function value<T>(form: string, read: (text: string) => T | Refused, written: Written = anyWord) {
  const parsed = z.unknown().transform((input, context): T => {
    const refuse = (message: string, fix: string) => {
      context.addIssue({ code: "custom", message, params: { fix }, input: undefined });
      return z.NEVER;
    };
    if (input === undefined) return refuse("This is missing", `Write ${form}`);
    if (input instanceof Secret) return refuse("References are allowed for secrets only", `Write ${form}`);
    if (typeof input !== "string") return refuse(`This is ${shown(input)} but should be one value`, `Write ${form}`);
    const result = read(input.trim());
    return result instanceof Refused ? refuse(`${shown(input)} ${result.why}`, result.fix) : result;
  });
  return parsed.meta({ ...written });
}

const readSecret = z.unknown().transform((input, context): Secret => {
  if (input instanceof Secret) return input;
  const how = `Write \${env:NAME} or \${file:path}`;
  context.addIssue({
    code: "custom",
    message: input === undefined ? "This is missing" : "A secret is stored directly in this file",
    params: { fix: input === undefined ? how : `${how} and put the secret there; change it on the device if this file was ever shared` },
    input: undefined,
  });
  return z.NEVER;
});

/** A secret. Only a reference is accepted, and no message contains the text. */
export const secret = readSecret.meta(reference);

/** A text of at most 200 characters. */
export const text = (form: string, written: Written = anyWord, read = (given: string): string | Refused => given) =>
  value(
    form,
    (given) => (given.length > 0 && given.length <= 200 ? read(given) : new Refused("is empty or too long", `Write ${form}`)),
    written,
  );

/** The name of a user. It may be a reference, but it is not a secret. */
export const user = z.preprocess((input) => (input instanceof Secret ? input.reveal() : input), text("the name of the user", scalar));

const folded = (word: string): string => word.toLowerCase().replace(/[ _-]/g, "");

/** Matches `words` in any case, and with anything or nothing for a dash. Patterns of a JSON Schema have no flag to ignore case. */
function anyCase(words: readonly string[]): RegExp {
  const spell = (one: string) => (one === "-" ? "[ _-]?" : `[${one.toLowerCase()}${one.toUpperCase()}]`);
  return new RegExp(`^(${words.map((word) => word.replace(/[a-z-]/gi, spell)).join("|")})$`);
}

const truths = ["true", "yes", "on", "1"];
const falsehoods = ["false", "no", "off", "0"];

/** `true` or `false`, also as YAML 1.1, spreadsheets and databases spell them. */
export const flag = value(
  "true or false",
  (given) => {
    const word = given.toLowerCase();
    return truths.includes(word) || (falsehoods.includes(word) ? false : new Refused("is neither true nor false", "Write true or false"));
  },
  { anyOf: [{ enum: [true, false, 1, 0] }, like(anyCase([...truths, ...falsehoods]))] },
);

/** One of a few words, in any case. `instead` maps other words that people are likely to try to a hint. */
export function choice<const Word extends string>(words: readonly Word[], instead: Readonly<Record<string, string>> = {}) {
  const form = words.length === 1 ? `${words[0]}` : `${words.slice(0, -1).join(", ")} or ${words.at(-1)}`;
  const spelled = anyCase(words);
  const hints = new Map(Object.entries(instead).map(([word, hint]) => [folded(word), hint]));
  return value(
    form,
    (given) =>
      (spelled.test(given) ? words.find((word) => folded(word) === folded(given)) : undefined) ??
      new Refused(`is not ${form}`, hints.get(folded(given)) ?? `Write ${form}`),
    { anyOf: [{ enum: words }, like(spelled)] },
  );
}

/** A path as written; `load` makes it absolute. */
export const path = text("a path");

/** Whether a text that should be a path is a URL. */
export const isUrl = (given: string): boolean => /^\s*[a-z][a-z0-9+.-]+:\/\//i.test(given);

/** A host name or an IP address, without a scheme and a port. A prefix length is dropped. */
export const host = value(
  "a host name or an IP address",
  (given) => {
    const found = readHost(given);
    if (found !== undefined) return found;
    const reason = /\/(?!\d+$)/.test(given) ? "is a URL" : "is not a host name or an IP address";
    return new Refused(reason, "Write the host name or IP address alone, such as 10.0.10.21; a port has its own key");
  },
  { anyOf: [word(/^\[?[0-9A-Za-z.:-]+\]?$/, "10.0.10.21"), like(/^[0-9A-Fa-f.:]+\/\d{1,3}$/)] },
);

/** A URL that matches `grammar`. `tidy` gives it the form in which it is used. */
export const urlLike = (grammar: RegExp, example: string, otherwise: Refused, tidy = (url: string) => url) =>
  value(
    `a URL such as ${example}`,
    (given) => (grammar.test(given) && URL.canParse(given) ? tidy(given) : otherwise),
    like(grammar, example),
  );

const plainUrl = /^https?:\/\/[A-Za-z0-9.:[\]-]+(\/[A-Za-z0-9._/-]*)?$/;

/** A URL to which paths are appended, without its last slash. By default it has only characters that are safe in a boot script. */
export function baseUrl(example: string, grammar = plainUrl) {
  const otherwise = new Refused("is not a valid URL", `Write it like ${example}, without a user, a query or spaces`);
  return urlLike(grammar, example, otherwise, (url) => url.replace(/\/+$/, ""));
}

/**
 * A map with these keys and no others. If there is an unknown key, the issue's message lists the known keys, so that `findings` can suggest
 * the nearest one. Zod's own issue only contains the unknown keys.
 */
export function section<Shape extends z.ZodRawShape>(shape: Shape) {
  const keys = Object.keys(shape).join(" ");
  return z.strictObject(shape, { error: (issue) => (issue.code === "unrecognized_keys" ? keys : undefined) });
}

/** A map whose keys people choose. Each key must match `form`, and `fix` says how. */
export function named<Value extends z.ZodType>(form: RegExp, content: Value, fix = "Use only lower-case letters, digits, - and .") {
  return z.record(z.string().regex(form, fix), content);
}
