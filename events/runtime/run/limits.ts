// The time limits of steps. Every call to a device has its own limit, and a step with a shorter one would mistake a slow device for a dead
// one. So built-in steps have only a backstop, and work that must be quick uses `withTimeout` inside its step.
import type { Act, FunctionSpec, Step } from "../../runs/function.ts";
import { type Duration, milliseconds, minuteMs } from "../../util/duration.ts";
import type { RunContext } from "../context.ts";

/** Ends work that hangs although each of its calls has a limit. */
export const backstop: Duration = "5m";

/** Longer than one reading of a BMC may take. It is shorter than the backstop, because the guards' verdicts age meanwhile. */
const longestPreparationMs = 3 * minuteMs;

/** The time limit of work whose step sets none. A site's function gets `siteMs`. */
export const defaultLimitMs = ({ hasBackstop }: FunctionSpec, siteMs: number): number => (hasBackstop ? milliseconds(backstop) : siteMs);

/** Call this when work has used up its limit. A probe is repeated silently, so only the log shows that one has hung. */
export function warnAtBackstop({ name: { run }, runtime, spec }: RunContext, limitMs: number): void {
  if (!spec.hasBackstop || limitMs !== milliseconds(backstop)) return;
  runtime.log.note("warn", `run ${run}: a step of ${spec.id} had no result in ${backstop}, and was aborted`, { run, limit: "backstop" });
}

export interface ActLimits {
  readonly observeMs: number;
  /** For the part of `perform` before its gate. If `undefined`, that part counts against `timeoutMs`. */
  readonly prepareMs: number | undefined;
  readonly timeoutMs: number;
}

export function limitsOf({ hasBackstop }: FunctionSpec, act: Act): ActLimits {
  const timeoutMs = milliseconds(act.timeout ?? "20s");
  const readTimeout = act.readTimeout ?? (hasBackstop && backstop);
  if (!readTimeout) return { observeMs: timeoutMs, prepareMs: undefined, timeoutMs };
  return { observeMs: milliseconds(readTimeout), prepareMs: Math.max(timeoutMs, longestPreparationMs), timeoutMs };
}

/** Gives the steps of a public fragment the same time limits in a site's function as in a built-in one. */
export const withBackstop = (step: Step): Step => ({
  ...step,
  read: (name, work, options) => step.read(name, work, { timeout: backstop, ...options }),
  run: (name, work, options) => step.run(name, work, { timeout: backstop, ...options }),
  until: (name, probe, options) => step.until(name, probe, { timeout: backstop, ...options }),
  act: (name, act, options) => step.act(name, { readTimeout: backstop, ...act }, options),
});
