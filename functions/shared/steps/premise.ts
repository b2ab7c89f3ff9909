// Guards, drains and approvals can delay a run for days, so the facts that justify its work are checked again before each action.
import { type ActOutcome, type BuiltinApproval, RefusedError, type Step } from "#events";
import type { Adapt } from "./steps.ts";

/** A condition for several steps. A fragment that takes a premise applies it to all its actions and approval requests, and passes it on. */
export interface Premise {
  /** Adds the condition to an action. */
  readonly eachAct?: Adapt;
  /** Throws if the outcome shows that the condition has ended. */
  readonly afterAct?: (outcome: ActOutcome) => Promise<void>;
  /** Adds the condition to an approval request. */
  readonly eachQuestion?: (question: BuiltinApproval) => BuiltinApproval;
  /** The run's reason if an approval request is withdrawn. */
  readonly whyWithdrawn?: string;
}

/** The option with which a fragment takes a premise. */
export interface PremiseOption {
  readonly premise?: Premise | undefined;
}

/** Like `step.act`, but with the checks of the premise. */
export async function actUnder(
  premise: Premise | undefined,
  step: Step,
  ...[name, act, options]: Parameters<Step["act"]>
): Promise<ActOutcome> {
  const outcome = await step.act(name, premise?.eachAct?.(act) ?? act, options);
  await premise?.afterAct?.(outcome);
  return outcome;
}

/** Like `step.approve`, but with the checks of the premise. */
export async function approveUnder(
  premise: Premise | undefined,
  step: Step,
  name: string,
  question: BuiltinApproval,
): ReturnType<Step["approve"]> {
  try {
    return await step.approve(name, premise?.eachQuestion?.(question) ?? question);
  } catch (error) {
    throw premise?.whyWithdrawn && error instanceof RefusedError ? new RefusedError(premise.whyWithdrawn, { cause: error }) : error;
  }
}
