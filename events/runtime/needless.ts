// Every question of built-in code says when it is no longer needed. A site's function may leave that out.
import { isObject } from "../json.ts";
import type { Approval, Step } from "./step.ts";

/** The test that withdraws a question. */
export type Needless = NonNullable<Approval["needless"]>;

/** The `needless` of a question whose reason cannot end, such as the consent to a plan that a person has ordered. It is never called. */
export const neverNeedless: Needless = async () => false;

/**
 * The `needless` of a question about an obstacle that may go away. When `isGone` returns a true value, the question is withdrawn and the
 * run continues without an approval, which `isDecidedByPerson` shows. Unlike with `doneWhenOvertaken`, the `overtakenBy` event still ends
 * the run.
 */
export const resolvedIf =
  (isGone: Needless): Needless =>
  async (signal) =>
    (await isGone(signal)) ? { isResolved: true } : false;

/** Whether a result comes from `resolvedIf`. It is plain data, because the test may run in another process. */
export const isResolution = (found: unknown): boolean => isObject(found) && Reflect.get(found, "isResolved") === true;

/** A question of a built-in runbook or fragment. */
export interface BuiltinApproval extends Approval {
  readonly needless: Needless;
  /** `needless` is costly, so it is called less often as the question ages, down to once in two minutes. */
  readonly backsOff?: boolean;
}

/** The steps as built-in code sees them. */
export interface BuiltinStep extends Step {
  approve(name: string, options: BuiltinApproval): ReturnType<Step["approve"]>;
}
