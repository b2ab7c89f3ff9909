import { type Check, type CheckState, type ClusterChecks, isJobCheck, type JobCheck } from "#adapters/checks/port.ts";
import { explain, type Step } from "#events";
import type { Ports } from "../define/define.ts";
import { whyNotCreated } from "../rules/checks.ts";

type Read = (signal: AbortSignal) => Promise<CheckState>;
/** Waits for the result of a check, which `read` reads. */
type Await = (read: Read) => Promise<CheckState>;

const assumed: CheckState = { is: "passed", seen: "assumed" };

/** Runs one check until it has passed or failed, or its time is over. `title` names its steps. */
export async function runCheck(machine: string, check: Check, title: string, step: Step, { cluster }: Ports): Promise<CheckState> {
  const { checks } = cluster;
  if (!checks) return { is: "failed", seen: "no cluster is configured", notStarted: true };
  const result: Await = (read) => untilDecided(title, check, step, (signal) => readVerdict(machine, read, cluster, signal));
  const state = await (isJobCheck(check)
    ? runJob(machine, check, title, step, checks, result)
    : result((signal) => checks.evaluate(machine, check, signal)));
  return state.is === "not-yet" ? { ...state, is: "failed", seen: `after ${check.within}, ${state.seen}` } : state;
}

async function runJob(
  machine: string,
  check: JobCheck,
  title: string,
  step: Step,
  checks: ClusterChecks,
  result: Await,
): Promise<CheckState> {
  const id = `${step.self.run} ${step.self.restarts ?? 0} ${title}`;
  const start = (signal: AbortSignal) => checks.startJob(machine, check, id, signal).catch(whyNotCreated);
  const job = await step.run(`${title}: start its Job`, start, { planned: { namespace: "", name: check.name } });
  if (typeof job === "string") return { is: "failed", seen: job, notStarted: true };
  const state = await result((signal) => checks.jobState(machine, job, signal));
  // A failure to remove the Job does not change the result. The next check removes the Job, or else it expires by its time to live.
  await step.run(`${title}: remove its Job`, (signal) => checks.removeJob(job, signal).then(() => "removed", explain));
  return state;
}

/**
 * Reads the state of a check, and sets `notStarted` if that state says nothing about the machine. Throws while the whole API is down or
 * busy, which pauses the check's timeout.
 */
async function readVerdict(machine: string, read: Read, cluster: Ports["cluster"], signal: AbortSignal): Promise<CheckState> {
  const state = await read(signal).catch(explain);
  if (typeof state !== "string" && !state.interrupted) return state;
  const node = await cluster.node(machine, signal);
  if (typeof state === "string") return { is: "not-yet", seen: `it cannot be read: ${state}`, notStarted: true };
  // A Job that crashes its machine is also evicted, so an interruption is ignored only if the Node is still Ready.
  return node?.ready === "true" ? { ...state, notStarted: true } : state;
}

async function untilDecided(title: string, { within }: Check, step: Step, read: Read): Promise<CheckState> {
  const decided: Read = async (signal) => {
    const state = await read(signal);
    // Run listings show the message of this error as the reason for the wait.
    if (state.is === "not-yet") throw new Error(state.seen);
    return state;
  };
  return (await step.until(title, decided, { every: "5s", within, planned: assumed })) ?? (await step.read(`${title}: why not`, read));
}
