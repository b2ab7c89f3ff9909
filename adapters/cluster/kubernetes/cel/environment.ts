import { createRequire } from "node:module";
import type { Environment } from "@marcbachmann/cel-js";
import type { RE2JS } from "re2js";
import { registerQuantities } from "./quantities.ts";
import { own } from "./rewrite.ts";
import { registerTime } from "./time.ts";

const require = createRequire(import.meta.url);

/**
 * Loads the library, and adds the functions of Kubernetes. Expressions must pass through `rewrite`.
 * https://kubernetes.io/docs/reference/using-api/cel/#kubernetes-cel-libraries
 */
export function createEnvironment(): Environment {
  const library = require("@marcbachmann/cel-js") as { Environment: typeof Environment };
  const cel = new library.Environment({ enableOptionalTypes: true });
  registerQuantities(cel);
  registerTime(cel);
  registerStrings(cel);
  registerConversions(cel);
  return cel;
}

function registerStrings(cel: Environment): void {
  const re2 = require("re2js") as { RE2JS: typeof RE2JS };
  const matches = (value: string, pattern: string): boolean => re2.RE2JS.compile(pattern).matcher(value).find();
  cel
    .registerFunction(`string.${own}matches(string): bool`, matches)
    .registerFunction(`${own}matches(string, string): bool`, matches)
    .registerFunction(`string.${own}lowerAscii(): string`, (value: string) => value.replace(/[A-Z]+/g, (part) => part.toLowerCase()))
    .registerFunction(`string.${own}upperAscii(): string`, (value: string) => value.replace(/[a-z]+/g, (part) => part.toUpperCase()))
    .registerFunction(`string.${own}trim(): string`, (value: string) => /\P{White_Space}(.*\P{White_Space})?/su.exec(value)?.[0] ?? "")
    .registerFunction(`string.${own}indexable(): string`, (value: string) => {
      if (/[\u{10000}-\u{10ffff}]/u.test(value)) throw new Error("positions in a string with characters above U+FFFF are not supported");
      return value;
    });
}

function registerConversions(cel: Environment): void {
  const accept = (type: string, grammar: RegExp, isInRange: (value: number) => boolean): Environment =>
    cel.registerFunction(`${own}${type}(dyn): dyn`, (value: unknown) => {
      const isValid = typeof value === "string" ? grammar.test(value) : typeof value !== "number" || isInRange(value);
      if (!isValid) throw new Error(`cannot convert ${JSON.stringify(value)} to ${type}`);
      return value;
    });
  accept("int", /^[+-]?\d+$/, (value) => Math.abs(value) < 2 ** 63);
  accept("uint", /^\d+$/, (value) => value >= 0);
  accept("double", /^(?!0[box])/i, () => true);
  // Go prints other numbers with an exponent.
  accept("string", /^/, (value) => value === 0 || (Math.abs(value) >= 1e-4 && Math.abs(value) < 1e6));
}
