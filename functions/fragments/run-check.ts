import { type Check, type CheckState, type ClusterChecks, type ConditionCheck, isJobCheck, type JobCheck } from "#adapters/checks/port.ts";
import { explain, type Step } from "#events";
import type { Ports } from "../define.ts";
import { whyNotCreated } from "../rules/checks.ts";

/** Runs one check until it has passed or failed, or its time is over. `title` names its steps. */
export async function runCheck(
  machine: string,
  check: Check,
  title: string,
  step: Step,
  { cluster }: Pick<Ports, "cluster">,
): Promise<CheckState> {
  const { checks } = cluster;
  if (!checks) return { is: "failed", seen: "no cluster is configured" };
  const state = await (isJobCheck(check)
    ? runJob(machine, check, title, step, checks)
    : awaitCondition(machine, check, title, step, checks));
  return state.is === "not-yet" ? { ...state, is: "failed", seen: `after ${check.within}, ${state.seen}` } : state;
}

const assumed: CheckState = { is: "passed", seen: "assumed" };

const awaitCondition = (machine: string, check: ConditionCheck, title: string, step: Step, checks: ClusterChecks) =>
  untilDecided(title, check, step, (signal) => checks.evaluate(machine, check, signal));

async function runJob(machine: string, check: JobCheck, title: string, step: Step, checks: ClusterChecks): Promise<CheckState> {
  const id = `${step.self.run} ${step.self.restarts ?? 0} ${title}`;
  const start = (signal: AbortSignal) => checks.startJob(machine, check, id, signal).catch(whyNotCreated);
  const job = await step.run(`${title}: start its Job`, start, { planned: { namespace: "", name: check.name } });
  if (typeof job === "string") return { is: "failed", seen: job, notStarted: true };
  const state = await untilDecided(title, check, step, (signal) => checks.jobState(machine, job, signal));
  // A Job that stays changes no result: the next check removes it, or else its time to live.
  await step.run(`${title}: remove its Job`, (signal) => checks.removeJob(job, signal).then(() => "removed", explain));
  return state;
}

async function untilDecided(
  title: string,
  { within }: Check,
  step: Step,
  look: (signal: AbortSignal) => Promise<CheckState>,
): Promise<CheckState> {
  const decided = async (signal: AbortSignal) => {
    const state = await look(signal);
    // Lists show the error as what the run waits for.
    if (state.is === "not-yet") throw new Error(state.seen);
    return state;
  };
  const unread = (error: unknown): CheckState => ({ is: "not-yet", seen: `it cannot be read: ${explain(error)}` });
  return (
    (await step.until(title, decided, { every: "5s", within, countsOutages: true, planned: assumed })) ??
    (await step.read(`${title}: why not`, (signal) => look(signal).catch(unread), { timeout: "2m" }))
  );
}
