// Finds the warnings that show only during a run. These checks run in the same process as the site's code, because values change when they
// are sent to the server.
import { callerOutsideProduct, type FunctionSpec, type FunctionWarning, type HandlerChecks, type Step, warningKey } from "#events";
import { eventWarnings } from "./declarations.ts";
import { findJsonChange } from "./json-changes.ts";
import { isEvent, located, type Mistake, mistakesInCall } from "./shapes.ts";
import { type NamedStep, stepSignatures } from "./signatures.ts";

type Call = (...args: unknown[]) => unknown;

/** The steps whose second argument returns the result that is recorded. */
const recordsWork: readonly string[] = ["read", "run", "until"] satisfies NamedStep[];

const isNamedStep = (key: string): key is NamedStep => Object.hasOwn(stepSignatures, key);
const isThenable = (value: unknown): value is PromiseLike<unknown> => typeof Object(value).then === "function";

function mistakesInResult(step: unknown, result: unknown): Mistake[] {
  const change = findJsonChange(result);
  if (!change) return [];
  const text = `step "${String(step)}": result${change.path} is ${change.found}, which JSON changes, so the run gets another value after a reload`;
  return [{ text, fix: "Return only strings, finite numbers, booleans, null, lists and plain objects, such as date.toISOString()" }];
}

/** Wraps `work` so that its result is also passed to `check`. */
function withResultCheck(work: Call, check: (result: unknown) => void): Call {
  const checked = (result: unknown): unknown => {
    check(result);
    return result;
  };
  return (...args) => {
    const result = work(...args);
    return isThenable(result) ? Promise.resolve(result).then(checked) : checked(result);
  };
}

interface CheckedSteps {
  readonly step: Step;
  /** The `path:line` at which the site's code has called a step. */
  locationOf(name: string | undefined): string | undefined;
}

function checkSteps(step: Step, warn: (warning: FunctionWarning) => void): CheckedSteps {
  const traces = new Map<unknown, Error>();
  const checked =
    (kind: NamedStep, method: Call): Call =>
    (...args) => {
      const [name, second] = args;
      // Formatting a stack is slow, so it is read only for a warning.
      const trace = new Error();
      traces.set(name, trace);
      const report = (mistakes: readonly Mistake[]): void => {
        const at = mistakes.length > 0 ? callerOutsideProduct(trace) : undefined;
        // The author cannot correct the steps of helpers such as `takeOutOfService`.
        if (at !== undefined) for (const mistake of mistakes) warn(located(mistake, at));
      };
      report(mistakesInCall(`step.${kind}`, stepSignatures[kind], args));
      if (isEvent(second)) eventWarnings(second).forEach(warn);
      if (!recordsWork.includes(kind) || typeof second !== "function") return method(...args);
      const work = withResultCheck(second as Call, (result) => report(mistakesInResult(name, result)));
      return method(...args.with(1, work));
    };
  const members = Object.entries(step).map(([key, member]) => [key, isNamedStep(key) ? checked(key, member as Call) : member]);
  return { step: Object.fromEntries(members), locationOf: (name) => callerOutsideProduct(traces.get(name)) };
}

/** Reports each mistake once, however often a loop repeats it. */
function onceEach(checks: HandlerChecks): (warning: FunctionWarning) => void {
  const reported = new Set<string>();
  return (warning) => {
    if (reported.has(warningKey(warning))) return;
    reported.add(warningKey(warning));
    checks.warn(warning);
  };
}

/**
 * Wraps a handler so that mistakes in its step calls are reported as warnings. The warnings do not affect the run.
 *
 * @param declaredAt the location to use for a warning that has no more precise location
 */
export function withChecks(handler: FunctionSpec["handler"], declaredAt: string | undefined): FunctionSpec["handler"] {
  return async ({ checks, ...context }) => {
    if (!checks) return handler(context);
    const warn = onceEach(checks);
    const { locationOf, step } = checkSteps(context.step, warn);
    const summary = await handler({ ...context, step });
    const skip = checks.skipped();
    if (skip) {
      const instead = skip.instead === undefined ? "" : `, and ran "${skip.instead}" instead`;
      const mistake = {
        text: `a replay skipped the recorded step "${skip.step}"${instead}, so work may be repeated or left out after a reload`,
        fix: "Base step names and conditions only on the event and on step results, and raise revision when you change the steps",
      };
      warn(located(mistake, locationOf(skip.instead) ?? declaredAt));
    }
    return summary;
  };
}
