import { approvalDecided, outcomeOfRun, proposalSource, type RunSummary, readJournal, runIdOf, stableId, type Worker } from "#events";
import { tokensIn } from "../../shared/rules/digest-tokens.ts";
import { beginsWithinMs } from "./comparisons.ts";
import { type Proposal, proposalRecord, readProposals, type Standing, standingOf } from "./standing.ts";
import { isChanging, type Survey } from "./survey.ts";
import { dataOf, eventOf, kinds, type Target, type Targets, targetsOf } from "./targets.ts";

/** How many proposals are remembered whose targets are no longer declared. */
const maxRemembered = 20;

/**
 * Advances the proposals by one step: follows the open proposal, or makes a new one. Each step is safe to repeat after a crash, or to run
 * on two Lightsout instances at once.
 *
 * @param given.proposes whether proposals are enabled. If not, no proposal is made, and an open approval request is withdrawn
 * @param given.isCompared whether the drift reports are up to date
 */
export async function propose(survey: Survey, given: { proposes: boolean; isCompared: boolean }, worker: Worker): Promise<void> {
  const proposals = await readProposals(worker.runtime);
  const last = proposals.at(-1);
  const open = last?.outcome ? undefined : last;
  if (!given.proposes && !open) return;
  const targets = targetsOf(given.proposes ? survey.machines : [], survey.someFollow);
  const standing = standingOf(targets, proposals);
  if (open) return follow(open, { survey, standing, its: targets[open.kind].filter((one) => standing.proposalOf(one) === open) }, worker);
  await forgetOld(proposals, targets, worker);
  const [next] = standing.waiting;
  if (!next || isChanging(survey) || (next.kind === "configuration" && !given.isCompared)) return;
  const { clock, site, specs, store } = worker.runtime;
  const spec = specs.find(({ on }) => on === eventOf[next.kind]);
  if (!spec) return;
  const made = { number: (last?.number ?? 0) + 1, kind: next.kind, covers: joined(next.targets), at: clock.now() };
  const proposal: Proposal = { ...made, run: runIdOf(site, spec.id, proposalSource(site), eventIdOf(made)) };
  if ((await proposalRecord.put(store, String(made.number), proposal, 0)) !== undefined) await send(proposal, next.targets, survey, worker);
}

const joined = (targets: readonly Target[]): string => [...new Set(targets.map(({ token }) => token))].join("");

const eventIdOf = ({ at, number }: Pick<Proposal, "at" | "number">): string => stableId("proposal", number, at);

const order = ({ accept, runtime }: Worker, type: string, data: object, id: string) =>
  accept({ type, lsowner: "lightsout", data, origin: "operator", source: proposalSource(runtime.site), id });

async function send(proposal: Proposal, targets: readonly Target[], { machines }: Survey, worker: Worker): Promise<void> {
  await order(worker, eventOf[proposal.kind].type, dataOf(proposal.kind, targets, machines), eventIdOf(proposal));
}

const change = ({ runtime }: Worker, { number }: Proposal, to: (now: Proposal) => Proposal | null) =>
  proposalRecord.change(runtime.store, String(number), (now) => now && to(now));

async function follow(open: Proposal, now: { survey: Survey; standing: Standing; its: readonly Target[] }, worker: Worker): Promise<void> {
  const { its: openTargets, standing, survey } = now;
  const isDeclared = joined(openTargets).length === open.covers.length;
  const run = await worker.runs.get(open.run, "cluster");
  if (!run) {
    if (isDeclared) await send(open, openTargets, survey, worker);
    else if (worker.runtime.clock.now() - open.at > beginsWithinMs)
      await change(worker, open, (stored) => ({ ...stored, covers: "", outcome: { status: "cancelled" } }));
    return;
  }
  const outcome = outcomeOfRun(run);
  if (outcome) {
    // Nobody has decided on the targets of a withdrawn approval request, so they may be proposed again.
    const isUnanswered = ({ withdrawn }: Proposal) => withdrawn && outcome.status === "denied";
    await change(worker, open, (stored) => ({ ...stored, outcome, ...(isUnanswered(stored) && { covers: "" }) }));
    return;
  }
  if (run.status !== "asking") return;
  const hasNewer = standing.waiting.some(({ kind }) => kinds.indexOf(kind) <= kinds.indexOf(open.kind));
  if (!isDeclared || hasNewer) await withdraw(open, run, "the declared target has changed", worker);
  else if (!openTargets.some(({ isDue }) => isDue)) await withdraw(open, run, "no machine needs it any more", worker);
}

/**
 * Withdraws a proposal by declining its approval request, instead of cancelling the run. The first answer counts, so a rollout that was
 * just approved continues.
 */
async function withdraw(open: Proposal, { run, subject }: RunSummary, note: string, worker: Worker): Promise<void> {
  const asked = (await readJournal(worker.runtime.store, subject)).entries.findLast((entry) => entry.is === "asked");
  if (asked?.is !== "asked") return;
  const { digest, nonce, step } = asked;
  await change(worker, open, (stored) => ({ ...stored, withdrawn: true }));
  await order(worker, approvalDecided.type, { run, step, nonce, digest, approve: false, note }, stableId("withdraw", run, nonce));
}

/**
 * Removes old targets from the stored proposals. A target that was rolled out and then replaced may be declared and proposed again. A
 * target that was declined or has failed is remembered, so that it is not proposed again.
 */
async function forgetOld(proposals: readonly Proposal[], targets: Targets, worker: Worker): Promise<void> {
  const declared = new Set(kinds.flatMap((kind) => targets[kind].map(({ token }) => token)));
  for (const [age, proposal] of proposals.toReversed().entries()) {
    const current = tokensIn(proposal.covers).filter((token) => declared.has(token));
    const covers = proposal.outcome?.status === "ok" || age >= maxRemembered ? current.join("") : proposal.covers;
    // Keep the newest proposal even if it is empty, because the next proposal's number is derived from it.
    if (covers === "" && age > 0) await change(worker, proposal, () => null);
    else if (covers !== proposal.covers) await change(worker, proposal, (stored) => ({ ...stored, covers }));
  }
}
