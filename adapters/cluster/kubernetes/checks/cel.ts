import type { Environment } from "@marcbachmann/cel-js";
import { memoize, messageOf } from "#events";
import { createEnvironment } from "../cel/environment.ts";
import { own, rewrite } from "../cel/rewrite.ts";
import { entries, field } from "../json.ts";

/** Whether an object meets a condition, or why that cannot be evaluated. */
export type Condition = (object: unknown, about: { readonly machine: string; readonly node: string }) => boolean | string;

let environment: Environment | undefined;

/** Compiles the condition of a check. A text says what is wrong with it. */
export const compileCondition: (expression: string) => Condition | string = memoize((expression: string): Condition | string => {
  environment ??= conditionEnvironment();
  let rewritten: string;
  try {
    rewritten = rewrite(environment.parse(expression).ast);
  } catch (failure) {
    return firstLine(failure);
  }
  const { error, type, valid } = environment.check(rewritten);
  if (!valid) return firstLine(error);
  if (type !== "bool" && type !== "dyn") return `its result is ${type}, not true or false`;
  const run = environment.parse(rewritten);
  return (found, about) => {
    const object = withInts(found);
    try {
      const result: unknown = run({ ...about, object, status: field(object, "status") ?? {} });
      return typeof result === "boolean" ? result : "the result is neither true nor false";
    } catch (failure) {
      return firstLine(failure);
    }
  };
}, 1000);

const firstLine = (error: unknown): string => messageOf(error).replaceAll(own, "").split("\n", 1)[0] ?? "";

/** CEL does not mix int and double in arithmetic, and Kubernetes gives it whole numbers as int. */
function withInts(value: unknown): unknown {
  if (typeof value === "number") return Number.isInteger(value) ? BigInt(value) : value;
  if (Array.isArray(value)) return value.map(withInts);
  return typeof value === "object" && value !== null ? Object.fromEntries(entries(value).map(([key, one]) => [key, withInts(one)])) : value;
}

/** The library is loaded only by a site that has a condition. */
function conditionEnvironment(): Environment {
  return createEnvironment()
    .registerVariable("object", "map")
    .registerVariable("status", "map")
    .registerVariable("machine", "string")
    .registerVariable("node", "string");
}
