import type { BudgetRefusal, PodPreview } from "#adapters/cluster/port.ts";
import { DeniedError, isDecidedByPerson, type Json, listed, type Needless, neverNeedless, resolvedIf, type Step } from "#events";
import type { PublicPorts } from "../define/define.ts";
import type { PodsLeft } from "../rules/journals.ts";
import { approveUnder, type PremiseOption } from "./premise.ts";

/** A `DrainReport` in the journal. `pods` names the pods that remain, and `left` has the same pods, each with the reason. */
export type Drained = PodsLeft & {
  readonly irreplaceable: readonly string[];
  readonly evicted: number;
  readonly pods?: readonly string[];
  readonly budgets?: readonly BudgetRefusal[];
  readonly postponed?: readonly string[];
  readonly down?: readonly string[];
  /** Like `down`, but also set if no pod remains. */
  readonly stopped?: readonly string[];
};

/** The pods about which an operator has decided during a drain. `askAboutDrain` adds to them. */
export interface Answers {
  readonly budgets: Set<string>;
  readonly pods: Set<string>;
  /** These pods are still evicted, but need no second approval if they do not end, as on a machine whose kubelet is down. */
  readonly postponed: Set<string>;
}

/** A drain that has left pods. */
interface HoldUp extends PremiseOption {
  readonly machine: string;
  readonly report: Drained;
  readonly answers: Answers;
  /** Whether the machine may be drained once more. */
  readonly retries: boolean;
  /** The pinned workloads that could not be started again for the wait. */
  readonly down: readonly string[] | undefined;
  preview(signal: AbortSignal): Promise<readonly PodPreview[] | undefined>;
}

interface Question {
  readonly name: string;
  /** The text of the request has the problem, then the remedy that needs no approval, and then the question. */
  readonly problem: string;
  readonly remedy: string;
  readonly question: string;
  readonly plan: Json;
  /** The pods that have caused the request, and the states in which they still block the drain. */
  readonly causes: readonly string[];
  readonly blocksIf: readonly PodPreview["is"][];
}

type Timing = Partial<Pick<PublicPorts, "history">>;

/** How a message names a PodDisruptionBudget that blocks an eviction. */
export const budgetName = ({ budget }: BudgetRefusal): string => (budget ? `the PodDisruptionBudget ${budget}` : "a PodDisruptionBudget");

/** The pods that remain for another reason than a budget. The journals of early releases have only the text. */
function unmovedPods({ budgets = [], irreplaceable, left, pods = [] }: Drained): { readonly pod: string; readonly text: string }[] {
  const all = left.map((text, at) => ({ pod: pods[at] ?? "", text }));
  return all.filter(({ pod }) => irreplaceable.includes(pod) || !budgets.some((one) => one.pod === pod));
}

const hasNewBudgets = ({ budgets = [] }: Drained, answers: Answers): boolean => budgets.some(({ pod }) => !answers.budgets.has(pod));

const hasNewPods = (report: Drained, { pods, postponed }: Answers): boolean =>
  unmovedPods(report).some(({ pod }) => !pods.has(pod) && (!postponed.has(pod) || report.irreplaceable.includes(pod)));

export const needsAnswer = (report: Drained, answers: Answers): boolean => hasNewBudgets(report, answers) || hasNewPods(report, answers);

/** Asks about the remaining pods that have no approval yet. Returns false if an approval request was withdrawn. */
export async function askAboutDrain(holdUp: HoldUp, step: Step, ports: Timing): Promise<boolean> {
  const { answers, report } = holdUp;
  // The more serious approval request comes first, so that no operator approves it out of habit.
  if (hasNewBudgets(report, answers) && !(await ask(budgetQuestion(holdUp), holdUp, step, ports))) return false;
  for (const { pod } of report.budgets ?? []) answers.budgets.add(pod);
  if (hasNewPods(report, answers)) {
    if (!(await ask(podQuestion(holdUp), holdUp, step, ports))) return false;
    for (const pod of report.postponed ?? []) answers.postponed.add(pod);
  }
  for (const { pod } of unmovedPods(report)) answers.pods.add(pod);
  return true;
}

function budgetQuestion({ machine, report: { budgets = [] } }: HoldUp): Question {
  const refusals = [...Map.groupBy(budgets, (one) => `${budgetName(one)} protects ${one.protects}`)].map(
    ([what, same]) => `${what}, and blocks the eviction of ${listed(same.map(({ pod }) => pod))}`,
  );
  const stops = budgets.map(({ pod }) => pod);
  return {
    name: "break a disruption budget",
    problem: `Taking ${machine} down risks an outage or data loss: ${refusals.join("; ")}.`,
    remedy: "The safest choice is to fix the cause, and the drain then continues by itself.",
    question: "Override the budget?",
    plan: { machine, budgets, stops },
    causes: stops,
    blocksIf: ["protected"],
  };
}

function podQuestion({ machine, report }: HoldUp): Question {
  const { irreplaceable, postponed = [] } = report;
  const left = unmovedPods(report).map(({ text }) => text);
  const causes = unmovedPods(report).flatMap(({ pod }) => pod || []);
  return {
    name: "go on with these pods",
    problem: `${machine} still runs: ${left.join("; ")}.`,
    remedy: "If you move or end these pods, the drain continues by itself.",
    question: "Stop them and continue?",
    plan: { machine, left, stops: [...causes, ...postponed], ...(irreplaceable.length > 0 && { settles: { pet: irreplaceable } }) },
    causes,
    blocksIf: ["protected", "stays"],
  };
}

async function ask(asked: Question, holdUp: HoldUp, step: Step, ports: Timing): Promise<boolean> {
  const { causes, name, plan, problem, question, remedy } = asked;
  const { down, machine, premise, retries } = holdUp;
  const warning = down && `Down until ${machine} is uncordoned: ${listed([...new Set(down)])}.`;
  const text = [warning, problem, retries && remedy, question].filter(Boolean).join(" ");
  const needless = retries ? unlessHeldUp(asked, holdUp, ports) : neverNeedless;
  try {
    const { by } = await approveUnder(premise, step, name, { ask: text, plan, within: "4h", needless });
    return isDecidedByPerson({ who: by });
  } catch (error) {
    if (!(error instanceof DeniedError) || causes.length === 0) throw error;
    // The run's result replaces the request on the phone, so it must name the pods too.
    throw new DeniedError(`${error.message}. The drain was blocked by ${listed(causes)}`);
  }
}

/** If a drain got stuck although its dry runs had passed, the next drain may stop the pinned pods in vain again, so it waits this long. */
const backoffMs = 30 * 60_000;

/** Withdraws an approval request when none of the pods that caused it still blocks the drain, or when a remaining pod can be evicted. */
function unlessHeldUp({ blocksIf, causes }: Question, { preview, report }: HoldUp, { history }: Timing): Needless {
  let firstLook: number | undefined;
  const isBackingOff = (): boolean => {
    const now = history?.now() ?? 0;
    firstLook ??= now;
    return now - firstLook < backoffMs;
  };
  return resolvedIf(async (signal) => {
    const pods = await preview(signal);
    if (!pods) return false;
    const remaining = pods.filter(({ pod }) => causes.includes(pod));
    if (remaining.length > 0 && report.down && isBackingOff()) return false;
    return (
      !remaining.some(({ is }) => blocksIf.includes(is)) || pods.some(({ is, pod }) => is === "evictable" && report.pods?.includes(pod))
    );
  });
}
