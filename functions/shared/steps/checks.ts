import { type Check, type CheckOccasion, isJobCheck, type JobCheck, type JobOptions } from "#adapters/checks/port.ts";
import { listed, RefusedError, type Step } from "#events";
import type { Ports } from "../define/define.ts";
import { dueAt, whyNotCreated } from "../rules/checks.ts";
import type { Agents } from "../rules/journals.ts";
import { noteBaseline, requireBaseline } from "./baseline.ts";
import { fail, failureText, findFailure } from "./check-failures.ts";
import { orBackInService } from "./service.ts";
import { noteAgents } from "./takes-pods.ts";

/**
 * The state that is needed to check a machine before and after a change that takes it out of service. Conditions are checked while the
 * machine is in service, because they may depend on its pods. Jobs run while the Node is cordoned, if they can start then.
 * @example
 * const proof = await checkBeforeChange(machine, step, ports);
 * await cordonAndDrain(machine, step, ports);
 * await checkWhenDrained(proof, step, ports);
 * // Change and restart it, wait until it is Ready, then:
 * await returnChecked(proof, "after", step, ports);
 */
export interface Proof {
  readonly machine: string;
  readonly checks: readonly Check[];
  /** The DaemonSets that were ready on the machine before the change. */
  readonly agents: Agents;
  /** The Jobs with `when: [before]` that run only after the drain. */
  readonly whenDrained?: readonly Check[];
}

/** Records the machine's checks in the journal, so that a configuration reload does not change them in the middle of a run. */
export const noteChecks = (machine: string, step: Step, { inventory }: Ports): Promise<readonly Check[]> =>
  step.read("note its checks", () => inventory.machine(machine).checks ?? [], byNames);

const isAroundChange = ({ when }: Check): boolean => when.includes("before") || when.includes("after");

/**
 * Records the machine's checks, baseline and DaemonSets, and refuses the change unless the checks with `when: [before]` pass. Jobs that can
 * start on a cordoned Node are left to `checkWhenDrained`.
 */
export async function checkBeforeChange(machine: string, step: Step, ports: Ports, { drains = true } = {}): Promise<Proof> {
  const checks = await noteChecks(machine, step, ports);
  await requireJobsAllowed(machine, checks.filter(isAroundChange), step, ports);
  const whenDrained = await jobsWhileCordoned(dueAt("before", checks), "see which Jobs run after the drain", step, ports);
  await requireChecks(machine, drains ? without(checks, whenDrained) : conditionsOf(checks), "before", step, ports);
  await noteBaseline(machine, step, ports);
  return { machine, checks, whenDrained, agents: await noteAgents(machine, step, ports) };
}

/**
 * Refuses the run if the cluster would reject the Job of a check. Such a Job says nothing about the machine, so the rejection must be found
 * before the machine is drained.
 */
export async function requireJobsAllowed(
  machine: string,
  checks: readonly Check[],
  step: Step,
  ports: Ports,
  options?: JobOptions,
): Promise<void> {
  for (const check of checks.filter(isJobCheck))
    refuseJob(
      check,
      await step.read(`see that the Job of ${check.name} may be created`, (signal) => tryJob(machine, check, ports, signal, options)),
    );
}

/**
 * Like `requireJobsAllowed`, for the plan of a rollout, so that no operator approves a rollout that would be refused at its first machine.
 */
export async function tryJobs(machine: string, ports: Ports, signal: AbortSignal): Promise<void> {
  const { checks = [] } = ports.inventory.machine(machine);
  for (const check of checks.filter(isAroundChange).filter(isJobCheck)) refuseJob(check, await tryJob(machine, check, ports, signal));
}

const tryJob = async (
  machine: string,
  check: JobCheck,
  { cluster }: Ports,
  signal: AbortSignal,
  options?: JobOptions,
): Promise<string | null> => (await cluster.checks?.tryJob(machine, check, signal, options).catch(whyNotCreated)) ?? null;

function refuseJob({ name }: JobCheck, why: string | null): void {
  if (why !== null) throw new RefusedError(`The check ${name} cannot run: ${why}`, { hint: "lightsout doctor" });
}

/** Runs the Jobs that waited for the drain. If one does not pass, the change is refused and the machine is returned to service. */
export const checkWhenDrained = ({ machine, whenDrained = [] }: Proof, step: Step, ports: Ports): Promise<void> =>
  orBackInService(machine, step, ports, () => requireChecks(machine, whenDrained, "before", step, ports));

/** The Jobs that can start on a cordoned Node, to which Longhorn attaches no volume. */
async function jobsWhileCordoned(checks: readonly Check[], title: string, step: Step, { cluster }: Ports): Promise<Check[]> {
  const jobs = checks.filter(isJobCheck);
  if (jobs.length === 0) return [];
  const names = await step.read(title, () => jobs.filter((job) => !cluster.checks?.hasClaims(job)).map(({ name }) => name));
  return jobs.filter((job) => names.includes(job.name));
}

const without = (checks: readonly Check[], some: readonly Check[]): Check[] => checks.filter((check) => !some.includes(check));

/** The checks after a change during which the machine has kept its pods. */
export async function checkInService({ checks, machine }: Proof, step: Step, ports: Ports): Promise<void> {
  await requireBaseline(machine, step, ports);
  await requireChecks(machine, conditionsOf(checks), "after", step, ports);
}

/** Runs the remaining checks. Call it after the uncordon. */
export type FinishChecks = () => Promise<void>;
/** Called before a failed check ends the run. */
export type OnFailure = (reason: string) => Promise<unknown>;

/** Runs the due Jobs that can start on a cordoned Node. Returns a function that runs the other due checks. */
export async function checkCordoned(
  machine: string,
  checks: readonly Check[],
  when: CheckOccasion | "order",
  step: Step,
  ports: Ports,
  onFailure?: OnFailure,
): Promise<FinishChecks> {
  const early = await jobsWhileCordoned(dueAt(when, checks), "see which Jobs run before the uncordon", step, ports);
  const failure = await findFailure(machine, early, when, step, ports);
  // A check without a result does not take a machine out of service. It also does not return a machine that was already out of service.
  const wasOut = when === "order" && step.self.marks.includes("cordon");
  if (failure && (!failure.notStarted || wasOut)) {
    await onFailure?.(failureText(machine, failure));
    fail(machine, failure, when, step, { isCordoned: true });
  }
  return async () => {
    await requireChecks(machine, without(checks, early), when, step, ports);
    if (failure) fail(machine, failure, when, step);
  };
}

/**
 * Refuses a rebuild whose check Jobs the cluster would reject. The old Node is ignored, because something that it lacks may be the reason
 * for the rebuild.
 */
export const requireRebuildJobs = (machine: string, step: Step, ports: Ports): Promise<void> =>
  requireJobsAllowed(machine, dueAt("rebuild", ports.inventory.machine(machine).checks), step, ports, { ignoresNode: true });

/** Step options that make a plan list checks by their names. */
export const byNames = { brief: true, says: (checks: readonly Check[]): string => listed(checks.map(({ name }) => name)) || "it has none" };

export const conditionsOf = (checks: readonly Check[]): readonly Check[] => checks.filter((check) => !isJobCheck(check));

/**
 * Runs the checks that are due at this occasion, or all checks for an operator's request (`order`), and throws unless they pass. Does not
 * cordon the Node.
 */
export async function requireChecks(
  machine: string,
  checks: readonly Check[],
  when: CheckOccasion | "order",
  step: Step,
  ports: Ports,
): Promise<void> {
  const failure = await findFailure(machine, checks, when, step, ports);
  if (failure) fail(machine, failure, when, step);
}
