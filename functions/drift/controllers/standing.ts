import type { RunOutcome, RuntimeContext } from "#events";
import { bucketCopy, machineRecord } from "#events";
import { tokensIn } from "../../shared/rules/digest-tokens.ts";
import { type Kind, kinds, type Target, type Targets } from "./targets.ts";

/** A rollout that Lightsout has proposed. It is stored before its event is sent. */
export interface Proposal {
  /** The sequence number of the proposal in this site. It keeps two Lightsout instances from both making the next proposal. */
  readonly number: number;
  readonly kind: Kind;
  /** The joined tokens of the proposal's targets. These targets are not proposed again. */
  readonly covers: string;
  readonly run: string;
  readonly at: number;
  /** Lightsout itself has declined the approval request, because the proposal is out of date. */
  readonly withdrawn?: true;
  /** Absent while the proposal's run is open. */
  readonly outcome?: RunOutcome;
}

/** The stored proposals. They are keyed by the proposal's number, where other machine records use the machine's name. */
export const proposalRecord = machineRecord<Proposal>("seen", "proposal.");

/** The stored proposals, the oldest first. */
export async function readProposals({ picture }: Pick<RuntimeContext, "picture">): Promise<Proposal[]> {
  return proposalRecord.allIn(await bucketCopy(picture, "seen")).toSorted((a, b) => a.number - b.number);
}

/** Which declared targets have been proposed, and which are still waiting. */
export interface Standing {
  /** The proposal that covers a target. */
  proposalOf(target: Target): Proposal | undefined;
  /** The targets that have not been proposed yet, in the order in which they will be. */
  readonly waiting: readonly { readonly kind: Kind; readonly targets: readonly Target[] }[];
}

export function standingOf(targets: Targets, proposals: readonly Proposal[]): Standing {
  const covering = new Map(proposals.flatMap((proposal) => tokensIn(proposal.covers).map((token) => [token, proposal] as const)));
  const proposalOf = ({ token }: Target) => covering.get(token);
  // The declared Kubernetes version may need the declared Talos version, so it is not proposed after an unsuccessful Talos proposal.
  const isTalosStuck = targets.talos.some((one) => one.isDue && (proposalOf(one)?.outcome?.status ?? "ok") !== "ok");
  const waiting = kinds.flatMap((kind) => {
    const unasked = kind === "kubernetes" && isTalosStuck ? [] : targets[kind].filter((one) => !proposalOf(one));
    // Also cover the other machines with the same declaration. Otherwise a machine that is observed later would cause the same approval
    // request again.
    const goals = new Set(unasked.flatMap(({ goal, isDue }) => (isDue ? goal : [])));
    return goals.size === 0 ? [] : [{ kind, targets: unasked.filter(({ goal }) => goals.has(goal)) }];
  });
  return { proposalOf, waiting };
}
