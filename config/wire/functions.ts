import { type EventDefinition, type FunctionSpec, LightsoutError, shadowsBuiltin } from "#events";
import { builtinFunctions } from "#functions/builtin.ts";
import { type FunctionWithTraits, inheritedTraits, operationsOf } from "#functions/shared/rules/traits.ts";
import { builtinTitles } from "#functions/shared/titles/mod.ts";
import { createFunctionLoader, functionFiles } from "../isolation/function-files.ts";
import { withOwnFunctions } from "../isolation/replacements.ts";
import type { Config } from "../schema/schema.ts";

export { builtinFunctions };

/** Whether a function is built in. Compares handlers, because a site's own function may have the same id. */
export const isBuiltin = ({ handler }: FunctionSpec): boolean => builtinFunctions.some((builtin) => builtin.handler === handler);

/** These include runbooks whose id a site's function has taken, because the audit log may still have their runs. */
export const builtinOperations = operationsOf(builtinFunctions);

/** Loads the functions of a folder into this process, which a server must not do. Throws `LO_FUNCTION` with the name of the file. */
export async function loadFunctions(folder: string | undefined): Promise<readonly FunctionSpec[]> {
  if (folder === undefined) return builtinFunctions;
  const loadFile = createFunctionLoader(folder);
  const own: FunctionSpec[] = [];
  for (const file of functionFiles(folder)) own.push(await loadFile(file));
  return withOwnFunctions(own);
}

/**
 * Applies the configured budgets. The default budget for the fleet is 4 recoveries in 24 hours, or 2 % of the
 * machines if that is more. It also marks the site's own functions and gives them their traits. A second call changes nothing.
 */
export function withBudgets(
  functions: readonly FunctionSpec[],
  { guards, machines }: { readonly guards: Pick<Config["guards"], "budget">; readonly machines: readonly unknown[] },
): readonly FunctionSpec[] {
  const { perMachine, fleet = `${Math.max(4, Math.floor(machines.length / 50))}/24h` } = guards.budget;
  const budget = { perMachine, fleet };
  return functions.map((spec): FunctionWithTraits => {
    if (spec.budget) return spec;
    if (isBuiltin(spec)) return { ...spec, apiVersion: 2, titles: builtinTitles, budget, limit: spec.limit && budget };
    const replaces = builtinFunctions.some(({ id, on }) => id === spec.id && on === spec.on);
    return { ...spec, budget, own: replaces ? "replacement" : "added", traits: inheritedTraits(spec, builtinFunctions) };
  });
}

/** The built-in events and functions whose names the site's own functions have taken, such as `the event gpu-fault`. */
export function shadowedBy(functions: readonly FunctionSpec[]): string[] {
  const own = functions.filter((spec) => !isBuiltin(spec));
  const ids = own.filter(({ id }) => builtinFunctions.some((builtin) => builtin.id === id)).map(({ id }) => `the function ${id}`);
  return [...new Set([...ids, ...own.filter(({ on }) => shadowsBuiltin(on)).map(({ on }) => `the event ${on.type}`)])];
}

/** Returns the function that handles an event. Throws `LO_FUNCTION` if there is none. */
export const functionFor =
  (functions: readonly FunctionSpec[]) =>
  (event: EventDefinition): FunctionSpec => {
    const found = functions.find((spec) => spec.on === event);
    if (found) return found;
    throw new LightsoutError("LO_FUNCTION", `no function listens to ${event.type}`, { hint: "Check your functions folder" });
  };
