// Returns a machine to service after verifying it. Each function here also verifies an earlier change whose cordon the run has inherited.
// A run that cannot verify its machine uses `removeOwnCordon` instead.
import { type Check, type CheckOccasion, isJobCheck } from "#adapters/checks/port.ts";
import { type Step, TerminalError } from "#events";
import type { Ports } from "../define/define.ts";
import type { UnverifiedChange } from "../fleet/unverified-changes.ts";
import { dueAt } from "../rules/checks.ts";
import { type Agents, quarantineStep } from "../rules/journals.ts";
import { requireBaseline } from "./baseline.ts";
import { byNames, checkCordoned, conditionsOf, type FinishChecks, noteChecks, type OnFailure, type Proof } from "./checks.ts";
import { outageAttempts, prefixed } from "./steps.ts";
import { inAnyBoot, isOnlyNode, requireTakingPods } from "./takes-pods.ts";
import { uncordonUnchecked } from "./uncordon.ts";
import { findUnverifiedChange, requireSettingsApplied } from "./unverified-change.ts";

/** Uncordons a machine once these DaemonSets are ready on it again. */
export async function uncordonWhenBack(machine: string, agents: Agents, step: Step, ports: Ports): Promise<void> {
  const finishChecks = await checkAgents(machine, agents, step, ports);
  await uncordonUnchecked(machine, step, ports);
  await finishChecks();
}

/** Uncordons a machine whose own change has failed. If an inherited change keeps the machine cordoned, the error reports both failures. */
export async function uncordonAfterFailure(machine: string, failure: string, step: Step, ports: Ports): Promise<void> {
  try {
    await uncordonWhenBack(machine, {}, step, ports);
  } catch (error) {
    if (!(error instanceof TerminalError)) throw error;
    throw new TerminalError(`${failure}. In addition, ${error.message}`, { ...(error.hint && { hint: error.hint }) });
  }
}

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
  const change = await findUnverifiedChange(machine, step, ports);
  await requireSettingsApplied(machine, change, prefixed(step, changePrefix), ports);
  // A DaemonSet that the earlier change has broken was not ready when this change began, so `agents` lacks it.
  const earlier = change && when === "after" ? inAnyBoot(change.daemonSets) : {};
  await uncordonAfterJobs(machine, checks, when, step, ports, await checkWhole(machine, { ...earlier, ...agents }, when, step, ports));
}

/** Like `returnChecked`, for a run that has noted no DaemonSets and no baseline to compare with. */
export async function uncordonChecked(
  machine: string,
  checks: readonly Check[],
  when: "after" | "order",
  step: Step,
  ports: Ports,
): Promise<void> {
  await requireSettingsApplied(machine, await findUnverifiedChange(machine, step, ports), prefixed(step, changePrefix), ports);
  await uncordonAfterJobs(machine, checks, when, step, ports);
}

/** Checks and uncordons a repaired machine. If the machine has kept its pods, because only a service was restarted, no Jobs are run. */
export async function returnRepaired(machine: string, agents: Agents, step: Step, ports: Ports): Promise<void> {
  const due = async (signal: AbortSignal) => {
    const { checks = [] } = ports.inventory.machine(machine);
    return !checks.some(isJobCheck) || (await ports.cluster.node(machine, signal))?.unschedulable ? checks : conditionsOf(checks);
  };
  const finishAgents = await checkAgents(machine, agents, step, ports);
  await uncordonAfterJobs(machine, await step.read("note its checks", due, byNames), "repair", step, ports, finishAgents);
}

interface RecoveryHooks {
  readonly onFailure?: OnFailure;
  readonly beforeUncordon?: () => Promise<unknown>;
  /** Runs before the remaining checks, which may fail the run. */
  readonly afterUncordon?: () => Promise<unknown>;
}

/** Uncordons a recovered machine once its DaemonSets are ready, and runs its checks for `recovery`. */
export async function returnRecovered(machine: string, agents: Agents, step: Step, ports: Ports, hooks: RecoveryHooks = {}): Promise<void> {
  const finishAgents = await checkAgents(machine, agents, step, ports, hooks.onFailure);
  const hasChecks = dueAt("recovery", ports.inventory.machine(machine).checks).length > 0;
  const checks = hasChecks ? await noteChecks(machine, step, ports) : [];
  const finishChecks = await checkCordoned(machine, checks, "recovery", step, ports, hooks.onFailure);
  await hooks.beforeUncordon?.();
  await uncordonUnchecked(machine, step, ports);
  await hooks.afterUncordon?.();
  await finishAgents();
  await finishChecks();
}

const changePrefix = "unverified change: ";

/** Runs the Jobs that can start on a cordoned Node, uncordons the machine, and runs the other checks that are due. */
async function uncordonAfterJobs(
  machine: string,
  checks: readonly Check[],
  when: CheckOccasion | "order",
  step: Step,
  ports: Ports,
  finishEarlier?: FinishChecks,
): Promise<void> {
  const finishChecks = await checkCordoned(machine, checks, when, step, ports);
  await uncordonUnchecked(machine, step, ports);
  await finishEarlier?.();
  await finishChecks();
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
  if (change) return await checkChange(machine, { change, agents, onFailure }, prefixed(step, changePrefix), ports);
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
