import type { ActVerb, FunctionSpec } from "#events";
import { defineFunction, type FunctionOptions, type GivenPorts } from "./define.ts";
import { askingOnce } from "./probes/ask-once.ts";
import { defaultBudget } from "./rules/budget.ts";
import { type ActingTraits, type DisplayTraits, defaultTraits, type FunctionWithTraits, type RunbookId } from "./rules/traits.ts";

/** A runbook that acts does not compile without its safety traits. */
type ActsAndTraits =
  | { readonly acts: readonly ActVerb[]; readonly traits: ActingTraits }
  | { readonly acts?: never; readonly traits?: DisplayTraits };

type RunbookOptions<Data, Use extends keyof GivenPorts> = Omit<FunctionOptions<Data, Use>, "id" | "acts" | "limit"> &
  ActsAndTraits & {
    readonly id: RunbookId;
    /** Every restart counts against the site's `guards.budget`. By default, only those count that no person has requested. */
    readonly usesSiteBudget?: true;
  };

/** Declares a built-in function: `defineFunction` with traits. */
export function defineRunbook<Data, const Use extends keyof GivenPorts = never>(
  options: RunbookOptions<Data, Use>,
  handler: Parameters<typeof defineFunction<Data, Use>>[1],
): FunctionSpec {
  const { id, traits, usesSiteBudget } = options;
  const run: typeof handler = (context) => handler(context.step.self.isPlan ? { ...context, ports: askingOnce(context.ports) } : context);
  // `withBudgets` replaces the default with the configured budget.
  const spec = defineFunction<Data, Use>({ ...options, ...(usesSiteBudget && { limit: defaultBudget }) }, run);
  const runbook: FunctionWithTraits = { ...spec, traits: { ...defaultTraits, ...traits, runbook: id } };
  return runbook;
}
