import { type Check, type ClusterChecks, isJobCheck } from "#adapters/checks/port.ts";
import { hasEnded, type PodView } from "#adapters/cluster/port.ts";
import { milliseconds } from "#events";
import { type MachineChecks, type RunningCheck, verdictOf, withResult } from "../../../shared/records/checks.ts";
import { whyNotCreated } from "../../../shared/rules/checks.ts";

/** A check that has not passed is repeated sooner, so that its problem ends soon after a fix. */
const retryMs = 3_600_000;

/** The check that has been due for the longest time. */
export function nextDue(checks: readonly Check[], { results }: MachineChecks, now: number): Check | undefined {
  const dueAt = ({ every = "24h", name }: Check): number => {
    const last = results.find((result) => result.name === name);
    if (!last) return 0;
    return last.at + (last.is === "passed" ? milliseconds(every) : Math.min(milliseconds(every), retryMs));
  };
  return checks.filter((check) => dueAt(check) <= now).sort((one, other) => dueAt(one) - dueAt(other))[0];
}

/** Whether the pod makes its machine busy. */
export function isWorkload(pod: PodView, checks: readonly Check[]): boolean {
  const isOfCheck = pod.expendable && checks.some(({ name }) => pod.owner?.startsWith(`Job/${name}-`));
  return !isOfCheck && !pod.daemonSet && !pod.mirror && !pod.ofMachine && !hasEnded(pod);
}

interface Context {
  readonly api: ClusterChecks;
  readonly now: number;
  readonly signal: AbortSignal;
}

/** Starts a check, and returns the new record. */
export async function startCheck(
  record: MachineChecks,
  check: Check,
  bootId: string,
  { api, now, signal }: Context,
): Promise<MachineChecks> {
  const { machine, results } = record;
  const { name } = check;
  const running = { name, since: now, bootId };
  if (!isJobCheck(check)) return { ...record, running };
  // The id stays the same until a result is stored, so a restart or a second leader finds the same Job.
  const id = `idle ${machine} ${bootId} ${results.find((result) => result.name === name)?.at ?? 0}`;
  try {
    await api.tryJob(machine, check, signal, { isPreemptible: true });
    return { ...record, running: { ...running, job: await api.startJob(machine, check, id, signal, { isPreemptible: true }) } };
  } catch (error) {
    return withResult(record, { name, at: now, is: "not-started", seen: whyNotCreated(error) });
  }
}

/** Ends the running check without a result. */
export async function stopCheck({ running, ...record }: MachineChecks, { api, signal }: Context): Promise<MachineChecks> {
  if (running?.job) await api.removeJob(running.job, signal);
  return record;
}

/** Reads the state of the running check, and returns the new record. */
export async function pollCheck(
  record: MachineChecks,
  { job, since }: RunningCheck,
  check: Check,
  context: Context,
): Promise<MachineChecks> {
  const { api, now, signal } = context;
  const state = await (isJobCheck(check) ? job && api.jobState(record.machine, job, signal) : api.evaluate(record.machine, check, signal));
  if (state?.is === "not-yet" && now - since < milliseconds(check.within)) return record;
  const stopped = await stopCheck(record, context);
  if (!state || state.interrupted) return stopped;
  const seen = state.is === "not-yet" ? `after ${check.within}, ${state.seen}` : state.seen;
  return withResult(stopped, { name: check.name, at: now, is: verdictOf(state), seen });
}
