// How a rollout follows the runs of its machines.
import { type Duration, explain, filterAsync, healthWaitStep, noDeadline, type RunSummary, runCancelRequested, type Step } from "#events";
import type { Ports } from "../../shared/define/define.ts";
import { type Ended, secondAttempt } from "../../shared/fleet/child-runs.ts";
import { hasOnlyWaitedForJobs, isJobWait, rolloutStoppingStep } from "../../shared/rules/journals.ts";
import type { MachineEnd, Planned } from "../../shared/rules/upgrade/rollout-plan.ts";
import { isHeld, roomFor, type Standing } from "./rollout-room.ts";

/** The state of the runs in progress. It decides how long the rollout waits for them. */
const timeouts = {
  /** The time includes waits for approvals. */
  working: "26h",
  /** A run waits for Jobs, or for the end of quiet hours. */
  paused: noDeadline,
  /** A run waits for Jobs, and must not drain its machine while the cluster is in its present state. */
  blocked: noDeadline,
  /** A run waits because its machine is held. A short hold lets the run continue; after a longer one, the rollout skips the machine. */
  held: "1h",
} as const satisfies Record<string, Duration>;

type Phase = keyof typeof timeouts;

/** What a rollout knows about its child runs. */
export interface Children extends Standing {
  /** Whether the rollout continues during quiet hours. */
  readonly now: boolean;
  readonly failures: readonly string[];
  /** The machines in the order in which they start. `reached` is the index of the next one. */
  readonly queue: readonly Planned[];
  readonly reached: number;
  /** The machines that get a second run. */
  readonly retried: ReadonlySet<string>;
  phase: Phase;
  looks: number;
}

/** `room` is the number of machines that may start. */
type News = { readonly ended: readonly MachineEnd[]; readonly room: number; readonly phase?: Phase };

/** A machine in progress. `summary` is absent before its run has started, and after the run has ended. */
interface Child {
  readonly planned: Planned;
  readonly summary: RunSummary | undefined;
}

/** The name of the step that starts a machine's run. */
export const childStepOf = (machine: string, { retried, subject }: Children): string =>
  retried.has(machine) ? secondAttempt(subject.childStep(machine)) : subject.childStep(machine);

const runOf = (machine: string, children: Children, step: Step, { childRuns }: Ports): string =>
  childRuns.idOf(step.self.run, childStepOf(machine, children), children.subject.event);

/**
 * Waits until a run ends, some of `upcoming` may start too, or the phase changes.
 *
 * @param usualName the step's name, unless the name must tell the runs that wait for Jobs not to drain
 */
export async function untilNews(
  usualName: string,
  upcoming: readonly Planned[],
  children: Children,
  step: Step,
  ports: Ports,
): Promise<News> {
  const { failures, phase, underWay } = children;
  const machines = [...underWay.keys()];
  children.looks += 1;
  const warning = failures.length > 0 ? rolloutStoppingStep : phase === "blocked" && healthWaitStep(machines[0] ?? "");
  const name = warning ? `${warning} (${children.looks})` : usualName;
  const planned = { ended: machines.map((machine) => ({ machine, run: "plan", status: "ok" as const, reason: "planned" })), room: 0 };
  const pace = phase === "working" ? ({ every: "5s" } as const) : ({ every: "15s", paused: true } as const);
  const probe = (signal: AbortSignal) => readNews(upcoming, children, step, ports, signal);
  const news =
    (await step.until<News>(name, probe, { ...pace, within: timeouts[phase], planned })) ?? (await cancelOverdue(children, step, ports));
  children.phase = news.ended.length === machines.length ? "working" : (news.phase ?? phase);
  return news;
}

function readChildren(children: Children, step: Step, ports: Ports): Promise<Child[]> {
  const read = async (planned: Planned): Promise<Child> => ({
    planned,
    summary: await ports.childRuns.openRun(runOf(planned.machine, children, step, ports)),
  });
  return Promise.all(children.underWay.values().map(read));
}

async function readNews(
  upcoming: readonly Planned[],
  children: Children,
  step: Step,
  ports: Ports,
  signal: AbortSignal,
): Promise<News | undefined> {
  const mayBegin = upcoming.length > 0 && (children.now || ports.policy.quietUntil(ports.history.now()) === undefined);
  const room = mayBegin ? await roomFor(upcoming, children, ports, signal).catch(() => undefined) : undefined;
  // Read the child runs last, so that no machine starts if a run fails during the other reads.
  const all = await readChildren(children, step, ports);
  const ended: MachineEnd[] = [];
  for (const { planned } of all.filter(({ summary }) => !summary)) {
    const { machine } = planned;
    const end = await ports.childRuns.ended(step.self.run, childStepOf(machine, children), children.subject.event);
    if (end && end.status !== "parked") ended.push({ machine, ...end, ...(await excuseOf(machine, end, children, ports)) });
  }
  if (ended.length > 0) return { ended, room: 0 };
  if (room?.count && !all.some(isParked)) return { ended, room: room.count };
  const { phase, why } = await phaseOf(all, children, ports, signal);
  if (phase !== children.phase) return { ended, room: 0, phase };
  // Run lists show this error as the reason for the wait.
  if (why !== undefined) throw new Error(why);
  return undefined;
}

/** No other machine is taken down while a run is parked, because that run may turn out to have failed. */
const isParked = ({ summary }: Child): boolean => summary?.status === "parked";

async function phaseOf(
  all: readonly Child[],
  children: Children,
  ports: Ports,
  signal: AbortSignal,
): Promise<{ phase: Phase; why?: string }> {
  const withJobs = all.find(({ summary }) => summary?.status === "waiting" && isJobWait(summary.step));
  if (withJobs) {
    const parked = all.find(isParked);
    const why = parked
      ? `the run of ${parked.planned.machine} is parked`
      : await roomFor([withJobs.planned], children, ports, signal).then((room) => room.why, explain);
    if (why !== undefined) return { phase: "blocked", why };
  }
  if ((await blockedByHolds(all, children, ports)).length > 0) return { phase: "held" };
  return { phase: withJobs || all.every(({ summary }) => summary?.guard === "quiet") ? "paused" : "working" };
}

/** The held machines whose runs keep the rollout from its other machines. A hold that covers the last machine too pauses the whole rollout. */
async function blockedByHolds(all: readonly Child[], { queue, reached }: Children, ports: Ports): Promise<string[]> {
  const waiting = all.flatMap(({ planned, summary }) => (summary?.guard === "hold" || summary?.behind ? planned.machine : []));
  const last = queue.at(-1);
  if (waiting.length === 0 || !last || reached === queue.length || (await isHeld(last.machine, ports))) return [];
  return await filterAsync(waiting, (machine) => isHeld(machine, ports));
}

/** Why a run that did not succeed is no failure of the rollout. */
async function excuseOf(machine: string, end: Ended, { failures, subject }: Children, ports: Ports): Promise<Pick<MachineEnd, "excuse">> {
  const { code, run, status } = end;
  // A hold does not explain why the change itself was bad.
  if (status === "ok" || code === "rolled-back" || code === "check-failed") return {};
  if (await isHeld(machine, ports)) return { excuse: "held" };
  const isCalledOff = status === "superseded" || (status === "refused" && failures.length > 0);
  return isCalledOff && hasOnlyWaitedForJobs(await ports.childRuns.journalOf(run, subject.event)) ? { excuse: "unchanged" } : {};
}

/** Cancels the runs that the rollout no longer waits for, because nobody expects a machine to change days after its rollout. */
async function cancelOverdue(children: Children, step: Step, ports: Ports): Promise<News> {
  const { looks, phase, underWay } = children;
  const isForHold = phase === "held";
  const reason = isForHold ? `it was held for more than ${timeouts.held}` : `it did not finish within ${timeouts[phase]}`;
  const findOverdue = async (): Promise<News> => {
    const machines = isForHold ? await blockedByHolds(await readChildren(children, step, ports), children, ports) : [...underWay.keys()];
    const end = { status: "cancelled", reason, ...(isForHold && { excuse: "held" as const }) } as const;
    return { ended: machines.map((machine) => ({ machine, run: runOf(machine, children, step, ports), ...end })), room: 0 };
  };
  const news = await step.read(`List the overdue machines (${looks})`, findOverdue);
  for (const { machine, run } of news.ended)
    await step.emit(`${childStepOf(machine, children)}: end it`, runCancelRequested, { run, reason });
  return news;
}
