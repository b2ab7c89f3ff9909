// Every question of built-in code says when it is no longer needed. A site's function may leave that out.
import type { Approval, Step } from "./step.ts";

/** The test that withdraws a question. */
export type Needless = NonNullable<Approval["needless"]>;

/** The `needless` of a question whose reason cannot end, such as the consent to a plan that a person has ordered. It is never called. */
export const neverNeedless: Needless = async () => false;

/** A question of a built-in runbook or fragment. */
export interface BuiltinApproval extends Approval {
  readonly needless: Needless;
}

/** The steps as built-in code sees them. */
export interface BuiltinStep extends Step {
  approve(name: string, options: BuiltinApproval): ReturnType<Step["approve"]>;
}
