import type { RunOutcome, RuntimeContext } from "#events";
import { bucketCopy, machineRecord } from "#events";
import { type Kind, kinds, type Target, type Targets } from "./targets.ts";
import { tokensIn } from "./tokens.ts";

/** A rollout that Lightsout has proposed. It is stored before its event is sent. */
export interface Proposal {
  /** Counts the proposals of the site, so that two workers cannot both make the next one. */
  readonly number: number;
  readonly kind: Kind;
  /** The tokens of its targets. They are not proposed again. */
  readonly covers: string;
  readonly run: string;
  readonly at: number;
  /** Lightsout has refused the question itself, because it no longer fits. */
  readonly withdrawn?: true;
  /** Absent while its run is open. */
  readonly outcome?: RunOutcome;
}

/** A proposal's number takes the place of the machine's name. */
export const proposalRecord = machineRecord<Proposal>("seen", "proposal.");

/** The stored proposals, the oldest first. */
export async function readProposals({ picture }: Pick<RuntimeContext, "picture">): Promise<Proposal[]> {
  return proposalRecord.allIn(await bucketCopy(picture, "seen")).toSorted((a, b) => a.number - b.number);
}

/** Where the declared targets stand. */
export interface Standing {
  /** The proposal that covers a target. */
  proposalOf(target: Target): Proposal | undefined;
  /** What is still to be proposed, in its order. */
  readonly waiting: readonly { readonly kind: Kind; readonly targets: readonly Target[] }[];
}

export function standingOf(targets: Targets, proposals: readonly Proposal[]): Standing {
  const covering = new Map(proposals.flatMap((proposal) => tokensIn(proposal.covers).map((token) => [token, proposal] as const)));
  const proposalOf = ({ token }: Target) => covering.get(token);
  // The declared Kubernetes may need the declared Talos.
  const isTalosStuck = targets.talos.some((one) => one.isDue && (proposalOf(one)?.outcome?.status ?? "ok") !== "ok");
  const waiting = kinds.flatMap((kind) => {
    const unasked = kind === "kubernetes" && isTalosStuck ? [] : targets[kind].filter((one) => !proposalOf(one));
    // Machines that are declared alike are covered too. Otherwise one that is seen later would bring the same question back.
    const goals = new Set(unasked.flatMap(({ goal, isDue }) => (isDue ? goal : [])));
    return goals.size === 0 ? [] : [{ kind, targets: unasked.filter(({ goal }) => goals.has(goal)) }];
  });
  return { proposalOf, waiting };
}
