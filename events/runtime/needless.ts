// Every approval request of built-in code must say when it is no longer needed. A site's function may leave that out.

import type { Act, Approval, Step } from "../runs/step.ts";
import { isObject } from "../util/json.ts";

/** The test that withdraws an approval request. */
export type Needless = NonNullable<Approval["needless"]>;

/**
 * The `needless` test of an approval request whose reason cannot end, such as the approval of a plan that an operator has requested. The
 * runtime never calls it.
 */
export const neverNeedless: Needless = async () => false;

/**
 * Creates the `needless` test of an approval request about an obstacle that may go away. When `isGone` returns a truthy value, the request
 * is withdrawn and the run continues without an approval, which the caller can detect with `isDecidedByPerson`. Unlike with
 * `doneWhenOvertaken`, the `overtakenBy` event still ends the run.
 */
export const resolvedIf =
  (isGone: Needless): Needless =>
  async (signal) =>
    (await isGone(signal)) ? { isResolved: true } : false;

/** Whether a result comes from `resolvedIf`. It is plain data, because the test may run in another process. */
export const isResolution = (found: unknown): boolean => isObject(found) && Reflect.get(found, "isResolved") === true;

/** An approval request of a built-in runbook or fragment. */
export interface BuiltinApproval extends Approval {
  readonly needless: Needless;
  /** `needless` is costly, so it is called less often as the approval request ages, down to once in two minutes. */
  readonly backsOff?: boolean;
}

/** An action of a built-in runbook or fragment. */
export interface BuiltinAct extends Act {
  /**
   * Says why the action is no longer worth an approval, or returns `null`. With a reason, a guard's approval request is withdrawn or not
   * made, and the action is skipped with the code `not-needed`. An action that the guards allow is not affected.
   */
  readonly whyNotAsk?: (signal: AbortSignal) => Promise<string | null>;
  /**
   * Whether to skip the action with the code `postponed`, instead of waiting for this guard. It is called before a guard's approval
   * request, and when a guard has delayed the action for a minute.
   */
  readonly postponesFor?: (guard: string) => Promise<boolean>;
}

/** The steps as built-in code sees them. */
export interface BuiltinStep extends Step {
  approve(name: string, options: BuiltinApproval): ReturnType<Step["approve"]>;
}
