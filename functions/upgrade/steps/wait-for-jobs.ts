// `upgrade.waitForJobs`: a machine takes no new pods, and is drained when its Jobs have ended, like Slurm's `reboot ASAP`.
import { isRunningJob } from "#adapters/cluster/port.ts";
import { type CloudEvent, explain, functionsIn, noDeadline, RefusedError, type Step, waitsForHealth } from "#events";
import type { Ports } from "../../shared/define/define.ts";
import { jobWaitSteps, rolloutStoppingStep } from "../../shared/rules/journals.ts";
import { subjects } from "../../shared/rules/upgrade/rollout-plan.ts";
import { checkBeforeChange, type Proof } from "../../shared/steps/checks.ts";
import { findJobs, untilJobsEnd } from "../../shared/steps/jobs.ts";
import { cordon, orBackInService } from "../../shared/steps/service.ts";
import { prefixed } from "../../shared/steps/steps.ts";
import { clusterObstacle, healthTimeout } from "./rollout-room.ts";

/** The request for a change that drains one machine. */
export type ChangeRequest = CloudEvent<{ readonly machine: string; readonly now?: boolean | undefined }>;

/**
 * With `upgrade.waitForJobs`, cordons the machine and waits for its Jobs. The wait can take days, so everything that allowed the change is
 * checked again. Returns the new state to verify the machine against, or `undefined` if there was no wait.
 */
export async function waitForJobsBeforeDrain(event: ChangeRequest, step: Step, ports: Ports): Promise<Proof | undefined> {
  const { machine } = event.data;
  const within = await step.read("read upgrade.waitForJobs", () => ports.policy.upgrade.waitForJobs ?? null);
  if (within === null) return undefined;
  // The cordon comes first, so that no Job can arrive after the Jobs were listed.
  await cordon(machine, prefixed(step, "before its Jobs end: "), ports);
  const wait = { machine, within, isJob: isRunningJob, endsEarly: () => whyCalledOff(event, ports) };
  if (!(await findJobs("List the running Jobs", wait, step, ports))) return undefined;
  return await orBackInService(machine, step, ports, async () => {
    const end = await untilJobsEnd(jobWaitSteps.jobs, wait, step, ports);
    if (typeof end === "string" && end !== "ended") throw notDrained(machine, end);
    await untilDrainMayStart(event, step, ports);
    return await checkBeforeChange(machine, prefixed(step, "again: "), ports, { drains: false });
  });
}

const notDrained = (machine: string, why: string): RefusedError =>
  new RefusedError(`${machine} was not drained: ${why}`, { hint: "The machine is unchanged. Repeat the command when this is resolved" });

const isOfRollout = (event: ChangeRequest): boolean => Object.hasOwn(subjects, functionsIn(event).at(-1) ?? "");

/** Why the machine must no longer be changed. */
async function whyCalledOff(event: ChangeRequest, { childRuns, restrictions }: Ports): Promise<string | undefined> {
  if (isOfRollout(event)) {
    const rollout = await childRuns.openParent(event);
    if (!rollout || rollout.step?.startsWith(rolloutStoppingStep)) return "its rollout has stopped";
  }
  return await restrictions.whyLeftAlone(event.data.machine);
}

/** What is too unhealthy for a drain. A rollout also watches its other machines, and shows their problems in its own state. */
async function drainObstacle(event: ChangeRequest, ports: Ports, signal: AbortSignal): Promise<string | undefined> {
  const { machine } = event.data;
  if ((await ports.cluster.node(machine, signal))?.ready !== "true") return "its Node is not Ready";
  const rollout = await ports.childRuns.openParent(event);
  if (rollout && waitsForHealth(rollout)) return rollout.reason;
  return await clusterObstacle(ports.inventory.machine(machine).role, await ports.storage.health(signal), ports, signal);
}

/** Waits until the cluster is healthy outside quiet hours. The machine stays cordoned, because new Jobs would restart the whole wait. */
async function untilDrainMayStart(event: ChangeRequest, step: Step, ports: Ports): Promise<void> {
  const { machine, now } = event.data;
  const isQuiet = (): boolean => !now && ports.policy.quietUntil(ports.history.now()) !== undefined;
  const judge = async (signal: AbortSignal): Promise<"drain" | "quiet" | { readonly refusal: string }> => {
    const refusal = await whyCalledOff(event, ports);
    if (refusal !== undefined) return { refusal };
    if (isQuiet()) return "quiet";
    const obstacle = await drainObstacle(event, ports, signal);
    // Run lists show this error as the reason for the wait.
    if (obstacle !== undefined) throw new Error(obstacle);
    return "drain";
  };
  const judgeFinally = (signal: AbortSignal) => judge(signal).catch((error: unknown) => ({ refusal: explain(error) }));
  const isPauseOver = async (): Promise<boolean> => !isQuiet() || (await whyCalledOff(event, ports)) !== undefined;
  for (let round = 1; ; round += 1) {
    const suffix = round === 1 ? "" : ` (${round})`;
    const verdict =
      (await step.until(jobWaitSteps.health + suffix, judge, { every: "15s", within: healthTimeout, paused: true, planned: "drain" })) ??
      (await step.read(`Find out what blocks the drain${suffix}`, judgeFinally));
    if (typeof verdict === "object") throw notDrained(machine, verdict.refusal);
    if (verdict === "quiet") {
      await step.until(jobWaitSteps.quiet + suffix, isPauseOver, { every: "1m", within: noDeadline, paused: true });
      continue;
    }
    // Another run may have taken the storage slot. The guards of the cordon wait for that run, which can outdate the verdict.
    await cordon(machine, prefixed(step, `${jobWaitSteps.health}${suffix}: `), ports);
    if ((await step.read(`Confirm that the drain may start${suffix}`, judgeFinally, { planned: "drain" })) === "drain") return;
  }
}
