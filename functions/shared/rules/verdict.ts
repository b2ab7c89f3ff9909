import type { ActIntent, Guard, Verdict } from "#events";
import type { GuardName, ReasonKey } from "./readiness-reasons.ts";

/** A guard's verdict, which may be an approval request. */
export type AnswerOrQuestion = Omit<Verdict, "guard">;

/** A verdict that is not an approval request. */
export type Answer = Omit<AnswerOrQuestion, "says"> & { readonly says: Exclude<Verdict["says"], "ask"> };

/**
 * A guard whose objections have a class in readiness-reasons.ts. A guard that can ask for approval must declare whether its approval
 * requests are withdrawn when their reason ends. Choose `false` if the passing of time alone would otherwise let the action proceed without
 * approval.
 */
export type BuiltinGuard = Omit<Guard, "check"> & { readonly name: GuardName } & (
    | { check(intent: ActIntent): Promise<Answer> }
    | { check(intent: ActIntent): Promise<AnswerOrQuestion>; readonly withdrawsQuestions: boolean }
  );

export const allow = (reason: string): Answer => ({ says: "allow", reason });
/** @param code tells this reason apart from the others of its guard. Readiness shows `unproven` as `identity` */
export const refuse = (reason: string, code?: ReasonKey | "unproven"): Answer => ({ says: "refuse", ...(code && { code }), reason });
/** @param behind the run that must end first */
export const wait = (reason: string, behind?: string): Answer => ({ says: "wait", reason, ...(behind !== undefined && { behind }) });
export const ask = (reason: string): AnswerOrQuestion => ({ says: "ask", reason });

/** Refuses a run that has not acted yet. A run that has acted waits, and keeps what it has set, such as a cordon. */
export const held = (intent: Pick<ActIntent, "first">, reason: string): Answer => (intent.first ? refuse(reason) : wait(reason));

/** The same guard, with each of its checks wrapped by `adapt`. */
export function withAdaptedChecks(guard: BuiltinGuard, adapt: (judge: Guard["check"]) => Guard["check"]): BuiltinGuard {
  const { atGate, check, preview, withdrawsQuestions = false } = guard;
  return {
    ...guard,
    withdrawsQuestions,
    check: adapt(check),
    ...(atGate && { atGate: adapt(atGate) }),
    ...(preview && { preview: adapt(preview) }),
  };
}
