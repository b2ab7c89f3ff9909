import { type Check, type CheckOccasion, isJobCheck, type JobCheck, type JobOptions } from "#adapters/checks/port.ts";
import { listed, RefusedError, type Step, TerminalError } from "#events";
import type { Ports } from "../define/define.ts";
import type { UnverifiedChange } from "../fleet/unverified-changes.ts";
import { dueAt, whyNotCreated } from "../rules/checks.ts";
import { type Agents, quarantineStep } from "../rules/journals.ts";
import { noteBaseline, requireBaseline } from "./baseline.ts";
import { fail, failureText, findFailure } from "./check-failures.ts";
import { orBackInService, uncordon } from "./service.ts";
import { outageAttempts, prefixed } from "./steps.ts";
import { inAnyBoot, isOnlyNode, noteAgents, requireTakingPods } from "./takes-pods.ts";
import { findUnverifiedChange, requireSettingsApplied } from "./unverified-change.ts";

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

/**
 * Uncordons a restarted machine once it can run pods, matches its baseline and has passed its Jobs. Conditions, and Jobs that cannot start
 * on a cordoned Node, are checked after the uncordon.
 */
export async function returnChecked(
  { agents, checks, machine }: Proof,
  when: Exclude<CheckOccasion, "before"> | "order",
  step: Step,
  ports: Ports,
): Promise<void> {
  await uncordonChecked(machine, checks, when, step, ports, await checkWhole(machine, agents, when, step, ports));
}

function checkWhole(machine: string, agents: Agents, when: CheckOccasion | "order", step: Step, ports: Ports): Promise<FinishChecks> {
  const requireWhole = async (verifyStep: Step, isCordoned: boolean): Promise<void> => {
    await requireTakingPods(machine, agents, verifyStep, ports, { isCordoned, isAfterChange: when === "after" });
    // Devices are compared with the machine's baseline so that a bad change stops its rollout. A rebuild is not part of a rollout, so it
    // leaves missing devices to the baseline controller.
    if (when !== "rebuild") await requireBaseline(machine, verifyStep, ports, { isCordoned });
  };
  return aroundUncordon(machine, requireWhole, step, ports);
}

/** Verifies a machine before its uncordon, unless it is the only Node for pods. Returns a function that verifies it after the uncordon. */
async function aroundUncordon(
  machine: string,
  verify: (step: Step, isCordoned: boolean) => Promise<void>,
  step: Step,
  ports: Ports,
): Promise<FinishChecks> {
  const isAlone = await step.read("see whether it is the only Node for pods", (signal) => isOnlyNode(machine, ports, signal), {
    attempts: outageAttempts,
  });
  if (!isAlone) await verify(step, true);
  return () => verify(prefixed(step, "after the uncordon: "), false);
}

/**
 * Returns a failure handler that quarantines the machine until it passes `lightsout check`. This replaces any quarantine that was set by
 * the run with the id `recovery`.
 */
export const quarantining =
  (machine: string, step: Step, { restrictions }: Ports, recovery = step.self.run): OnFailure =>
  (reason) =>
    step.run(quarantineStep, () => restrictions.quarantineForCheck(machine, { recovery, run: step.self.run, reason }), {
      attempts: outageAttempts,
    });

/**
 * Requires that a restarted machine can run pods, as is required after a change. The run may be unattended, so a failure quarantines the
 * machine.
 */
async function checkAgents(
  machine: string,
  agents: Agents,
  step: Step,
  ports: Ports,
  onFailure = quarantining(machine, step, ports),
): Promise<FinishChecks> {
  const change = await findUnverifiedChange(machine, step, ports);
  if (change) return await checkChange(machine, { change, agents, onFailure }, prefixed(step, "unverified change: "), ports);
  if (Object.keys(agents).length === 0) return async () => undefined;
  const verify = (verifyStep: Step, isCordoned: boolean): Promise<void> =>
    requireTakingPods(machine, agents, verifyStep, ports, { isCordoned: isCordoned && step.left("cordon") !== undefined, onFailure });
  return await aroundUncordon(machine, verify, step, ports);
}

/** Runs the checks of an earlier change whose own run ended before it could run them. */
async function checkChange(
  machine: string,
  { agents, change, onFailure }: { readonly change: UnverifiedChange; readonly agents: Agents; readonly onFailure: OnFailure },
  step: Step,
  ports: Ports,
): Promise<FinishChecks> {
  try {
    await requireSettingsApplied(machine, change, step, ports);
    const finishWhole = await checkWhole(machine, { ...inAnyBoot(change.daemonSets), ...agents }, "after", step, ports);
    const finishChecks = await checkCordoned(machine, await noteChecks(machine, step, ports), "after", step, ports);
    return () => finishWhole().then(finishChecks);
  } catch (error) {
    if (!(error instanceof TerminalError)) throw error;
    await onFailure(error.message);
    // Any further step discards the outcome code, so set it again after the step of `onFailure`.
    step.endsAs("check-failed");
    throw error;
  }
}

/** Uncordons a restarted machine once these DaemonSets are ready on it again, and it has passed the checks of an unverified change. */
export async function uncordonWhenBack(machine: string, agents: Agents, step: Step, ports: Ports): Promise<void> {
  const finishChecks = await checkAgents(machine, agents, step, ports);
  await uncordon(machine, step, ports);
  await finishChecks();
}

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

/** Checks and uncordons a repaired machine. If the machine has kept its pods, because only a service was restarted, no Jobs are run. */
export async function returnRepaired(machine: string, agents: Agents, step: Step, ports: Ports): Promise<void> {
  const due = async (signal: AbortSignal) => {
    const { checks = [] } = ports.inventory.machine(machine);
    return !checks.some(isJobCheck) || (await ports.cluster.node(machine, signal))?.unschedulable ? checks : conditionsOf(checks);
  };
  const finishAgents = await checkAgents(machine, agents, step, ports);
  await uncordonChecked(machine, await step.read("note its checks", due, byNames), "repair", step, ports, finishAgents);
}

/** Runs the Jobs that can start on a cordoned Node, uncordons the machine, and runs the other checks that are due. */
export async function uncordonChecked(
  machine: string,
  checks: readonly Check[],
  when: CheckOccasion | "order",
  step: Step,
  ports: Ports,
  afterUncordon?: () => Promise<void>,
): Promise<void> {
  const finishChecks = await checkCordoned(machine, checks, when, step, ports);
  await uncordon(machine, step, ports);
  await afterUncordon?.();
  await finishChecks();
}

/** Runs the remaining checks. Call it after the uncordon. */
export type FinishChecks = () => Promise<void>;
/** Called before a failed check ends the run. */
type OnFailure = (reason: string) => Promise<unknown>;

async function checkCordoned(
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

/** Checks the DaemonSets of a machine that is back but still cordoned, and runs its Jobs for `recovery`. */
export async function checkRecovered(
  machine: string,
  agents: Agents,
  step: Step,
  ports: Ports,
  onFailure?: OnFailure,
): Promise<FinishChecks> {
  const finishAgents = await checkAgents(machine, agents, step, ports, onFailure);
  const hasChecks = dueAt("recovery", ports.inventory.machine(machine).checks).length > 0;
  const checks = hasChecks ? await noteChecks(machine, step, ports) : [];
  const finishChecks = await checkCordoned(machine, checks, "recovery", step, ports, onFailure);
  return () => finishAgents().then(finishChecks);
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
