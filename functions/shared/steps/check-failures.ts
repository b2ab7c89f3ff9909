import type { Check, CheckOccasion, CheckState } from "#adapters/checks/port.ts";
import { RefusedError, type Step, TerminalError } from "#events";
import type { Ports } from "../define/define.ts";
import { dueAt } from "../rules/checks.ts";
import { runCheck } from "./run-check.ts";
import { outageAttempts } from "./steps.ts";

type Failure = CheckState & { readonly name: string };

/** Runs the checks that are due. Returns the first check that fails, or else the first that has no result. */
export async function findFailure(
  machine: string,
  checks: readonly Check[],
  when: CheckOccasion | "order",
  step: Step,
  ports: Ports,
): Promise<Failure | undefined> {
  let unstarted: Failure | undefined;
  for (const check of dueAt(when, checks)) {
    const { name } = check;
    const state = await runCheck(machine, check, `check ${name}${when === "before" ? " first" : ""}`, step, ports);
    if (isRecorded(when, state))
      await step.run(`check ${name}: record its result`, () => ports.restrictions.recordCheck(machine, name, state), {
        attempts: outageAttempts,
      });
    if (state.is === "passed") continue;
    if (!state.notStarted || when === "before") return { ...state, name };
    unstarted ??= { ...state, name };
  }
  return unstarted;
}

/**
 * Whether a result is stored. No operator watches an automatic run, so its failed checks must be reported as problems. A pass in `lightsout
 * check` is stored because it ends such a problem.
 */
const isRecorded = (when: CheckOccasion | "order", { is, notStarted }: CheckState): boolean =>
  when === "recovery" || (when === "repair" && notStarted === true) || (when === "order" && is === "passed");

/** Why a check has failed, or has no result. */
export const failureText = (machine: string, { name, notStarted, seen }: Failure): string =>
  notStarted
    ? `${machine} was not tested, because the check ${name} has no result: ${seen}`
    : `${machine} failed the check ${name}: ${seen}`;

/** Ends the run because of a check. */
export function fail(machine: string, failure: Failure, when: CheckOccasion | "order", step: Step, { isCordoned = false } = {}): never {
  const { name, notStarted, seen } = failure;
  const hint = `When that is fixed: lightsout check ${machine}${when === "before" ? ` --only ${name}` : ""}`;
  if (when === "before")
    throw new RefusedError(`${machine} was not changed, because the check ${name} ${notStarted ? "has no result" : "failed"}: ${seen}`, {
      hint,
    });
  if (!notStarted || isCordoned) step.endsAs("check-failed");
  throw new TerminalError(`${failureText(machine, failure)}${isCordoned ? ". It stays cordoned" : ""}`, { hint });
}
