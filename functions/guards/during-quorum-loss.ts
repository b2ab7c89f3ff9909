import type { ActIntent, Guard } from "#events";
import type { Ports } from "../shared/define/define.ts";
import { restoresQuorum } from "../shared/rules/acts.ts";
import { approvalItems, childStepOf, type QuorumPlan, quorumApproval } from "../shared/rules/quorum-loss.ts";
import { type AnswerOrQuestion, allow, type BuiltinGuard, withAdaptedChecks } from "../shared/rules/verdict.ts";

/** These guards need the API, or protect a quorum that is already lost. `quorum-loss` judges in their place. */
const replaced: readonly string[] = ["maintenance", "storm", "repeat", "burst", "quorum"];

/**
 * Adapts a guard for a recovery while etcd has no quorum. The guard is either skipped, or its approval request counts as approved if the
 * operator's approval for all control planes covers it.
 */
export function duringQuorumLoss(guard: BuiltinGuard, { childRuns }: Pick<Ports, "childRuns">): BuiltinGuard {
  const judgeWith = async (judge: Guard["check"], intent: ActIntent): Promise<AnswerOrQuestion> => {
    if (replaced.includes(guard.name)) return allow("replaced by the guard quorum-loss");
    const answer = await judge(intent);
    if (answer.says !== "ask") return answer;
    const { event, machine } = intent;
    const plan = (await childRuns.agreed(event, { ...quorumApproval, emitted: childStepOf(machine) })) as QuorumPlan | undefined;
    const isCovered = approvalItems(guard.name, answer).every((item) => plan?.covers[machine]?.includes(item));
    return isCovered ? allow(`${answer.reason}; approved by an operator`) : answer;
  };
  const adapt =
    (judge: Guard["check"]): Guard["check"] =>
    (intent) =>
      restoresQuorum(intent) ? judgeWith(judge, intent) : judge(intent);
  return withAdaptedChecks(guard, adapt);
}
