import { validEvent } from "../bus/bus.ts";
import type { FunctionSpec } from "../runs/function.ts";
import type { OutcomeCode } from "../runs/journal.ts";
import type { FunctionStep } from "../runtime/function-step.ts";
import { requestSteps } from "../runtime/run/child-requests.ts";
import { resultOfChild } from "../runtime/run/children.ts";

/** The outcomes that a test gives to calls of `step.invoke`, by step name. */
export type InvokedOutcomes = Readonly<
  Record<string, { readonly status?: "ok" | "failed" | "refused" | "denied"; readonly code?: OutcomeCode; readonly result?: string }>
>;

/** The same function, in which these calls of `step.invoke` check their arguments but start no run. */
export function withInvoked(spec: FunctionSpec, outcomes: InvokedOutcomes | undefined): FunctionSpec {
  if (!outcomes) return spec;
  const handler: FunctionSpec["handler"] = (context) => {
    const real = context.step as FunctionStep;
    const given = requestSteps(spec, async (name, { data, event, what }) => {
      await validEvent(event, data);
      const { status = "ok", ...end } = await real.read(name, () => ({ ...outcomes[name] }));
      return resultOfChild(what, "test", { status, reason: end.result ?? status, ...end });
    });
    const step: FunctionStep = { ...real, invoke: (name, ...rest) => (Object.hasOwn(outcomes, name) ? given : real).invoke(name, ...rest) };
    return spec.handler({ ...context, step });
  };
  return { ...spec, handler };
}
