import type { FunctionSpec } from "#events";
import { builtinFunctions } from "#functions/builtin.ts";

/** The built-in functions and the site's. A site's function replaces the built-in function with the same id. */
export const withOwnFunctions = (own: readonly FunctionSpec[]): readonly FunctionSpec[] => [
  ...builtinFunctions.filter((builtin) => !own.some((spec) => spec.id === builtin.id)),
  ...own,
];
