import { neverNeedless, RefusedError, reviveRequested, type Step } from "#events";
import type { Ports } from "../shared/define/define.ts";
import { defineRunbook } from "../shared/define/runbook.ts";
import { previewRevive } from "../shared/previews/power.ts";
import { proveAlive } from "../shared/steps/alive.ts";
import { disarmEarlier } from "../shared/steps/arm.ts";
import { finishRestart, noteRevival } from "../shared/steps/bring-back.ts";
import { detachedOrAgreed } from "../shared/steps/detached.ts";
import { cordonAndDrain } from "../shared/steps/drain.ts";
import { startGuests } from "../shared/steps/guests.ts";
import { agreeToCut, cutMains } from "../shared/steps/mains.ts";
import type { HowToCut } from "../shared/steps/outlets.ts";
import type { Premise } from "../shared/steps/premise.ts";
import { type Before, cordon, noteBefore, orBackInService, proveReturned, untilTheClusterAnswers } from "../shared/steps/service.ts";
import { restoreIfAsleep } from "../shared/steps/sleeper.ts";
import { halt } from "../shared/steps/switch-off.ts";
import { switchOn, untilBmcAnswers } from "../shared/steps/switch-on.ts";
import { uncordonWhenBack } from "../shared/steps/uncordon-verified.ts";
import { restartBeforeCut, stillSilent } from "./steps/restart-first.ts";
import { conditionOf, requireRevivable, restoreMainsAndLeaveOff, whileBmcIsSilent, whileItHangs } from "./steps/revival.ts";

/**
 * Recover a hung BMC: try one restart, then ask for approval to power-cycle the machine's outlets once. A running machine is drained and
 * shut down first. Afterwards it returns to its desired state: in service, off or asleep.
 */
export default defineRunbook(
  {
    id: "revive",
    revision: 7,
    ifInterrupted: {
      after: ["mains-off"],
      async finish(run) {
        const { machine, ports, step } = run;
        const staysOff = await step.read("see whether it is meant to be off", () => ports.restrictions.isMeantToBeOff(machine));
        await (staysOff ? noteRevival(run) : finishRestart({ ...run, isRevival: true }));
        const answers = await (staysOff ? restoreMainsAndLeaveOff : untilBmcAnswers)(machine, step, ports);
        if (answers) return { is: "done", reason: "its BMC responds again" };
        throw stillSilent(machine, step);
      },
    },
    on: reviveRequested,
    acts: ["cordon", "os-shutdown", "power-off", "mains-off", "mains-on", "power-on", "reset-controller"],
    keeps: ["cordon"],
    question: (machine) => `May Lightsout turn the outlets of ${machine} off and on, to revive its BMC?`,
    timeout: "3h",
    usesSiteBudget: true,
    traits: {
      operation: "an outlet power cycle",
      worksOn: "machine",
      acceptsHypervisor: true,
      takesOverFrom: [],
      quietHours: "ignores",
      mayRestartOneOfTwo: false,
      ifParentTimesOut: "continue",
      label: "Reviving its BMC",
      preview: previewRevive,
    },
  },
  async ({ event, step, ports }) => {
    const { machine, hard } = event.data;
    const restart = await restartBeforeCut(event.data, step, ports);
    if (restart.isOk) return restart.text;
    const revival = await agreeToRevive(machine, restart.text, step, ports);

    const condition = await step.read("see whether it runs", (signal) => conditionOf(machine, ports, signal));
    // A running machine cannot be drained without the Kubernetes API, so the run waits for an unreachable API only if the machine is
    // running.
    const before = await noteBefore(machine, step, ports, { unlessAway: condition !== "runs" });
    await cordonOrDrain(revival, condition, { before, hard }, step, ports);
    await shutDownAndCut(revival, condition, step, ports);

    const answers = await returnToDesiredState(machine, before, step, ports);
    if (answers) return "its BMC responds again";
    throw stillSilent(machine, step);
  },
);

type Condition = Awaited<ReturnType<typeof conditionOf>>;

/** An approved power cycle of the outlets, which is justified only while the BMC stays silent. */
interface Revival {
  readonly machine: string;
  /** Throws if the outlets no longer need to be turned off, or must not be. */
  readonly revivable: (signal: AbortSignal) => ReturnType<typeof requireRevivable>;
  /** Stops an action, or withdraws an approval request, once the BMC responds. */
  readonly whileSilent: Premise;
}

/** Asks for approval to power-cycle the outlets. The answer may take hours, so the BMC is checked before and after it. */
async function agreeToRevive(machine: string, restartText: string, step: Step, ports: Ports): Promise<Revival> {
  const revivable = (signal: AbortSignal) => requireRevivable(machine, ports, signal, restartText);
  const silence = await step.read("see that its BMC is silent", revivable);
  const effect = ports.inventory.machine(machine).hypervisor
    ? "All its guests lose power, without a drain"
    : "A running machine is drained and shut down first";
  const ask = `The BMC of ${machine} does not answer (${silence}; ${restartText}). Turn the machine's outlets off and on once, to revive it? ${effect}.`;
  const whileSilent = whileBmcIsSilent(machine, step, ports);
  await agreeToCut(machine, ask, step, ports, { premise: whileSilent, needless: neverNeedless });
  await step.read("see that its BMC is still silent", revivable);
  return { machine, revivable, whileSilent };
}

/** Drains a running machine. A hung machine cannot be drained, so it is only cordoned. A machine that is meant to be off needs neither. */
async function cordonOrDrain(
  { machine, whileSilent }: Revival,
  condition: Condition,
  { before, hard }: { readonly before: Before; readonly hard: boolean },
  step: Step,
  ports: Ports,
): Promise<void> {
  if (condition === "runs") {
    if (hard) throw new RefusedError(`${machine} is running, so it must be drained and shut down first`, { hint: "Omit --hard" });
    if (before.bootId !== null) await cordonAndDrain(machine, step, ports, { premise: whileSilent });
    await detachedOrAgreed(machine, step, ports, { premise: whileSilent });
  } else if (condition === "hangs" && !ports.inventory.machine(machine).hypervisor)
    await cordon(machine, step, ports, { premise: whileSilent, unlessAway: hard });
}

/** Shuts a running machine down, and turns its outlets off. A cut that is called off removes this run's cordon. */
async function shutDownAndCut({ machine, revivable, whileSilent }: Revival, condition: Condition, step: Step, ports: Ports): Promise<void> {
  // The drain may have taken a long time, so check again that the BMC still hangs.
  await orBackInService(machine, step, ports, () => step.read("see that it still needs the cut", revivable));
  let how: HowToCut = condition === "hangs" ? { first: whileItHangs(machine, ports) } : { isDown: true };
  if (condition === "runs") how = await halt(machine, step, ports, { premise: whileSilent });
  await restoreIfAsleep(machine, step, ports);
  await disarmEarlier(machine, step, ports);
  // A machine that this run has shut down is power-cycled even if its BMC responds by now.
  const premise = condition === "runs" ? undefined : whileSilent;
  await orBackInService(machine, step, ports, () => cutMains(machine, step, ports, { ...how, premise }));
}

/** Turns the outlets on, and returns the machine to service unless it is meant to be off. Returns whether its BMC responds again. */
async function returnToDesiredState(machine: string, before: Before, step: Step, ports: Ports): Promise<boolean> {
  const staysOff = await step.read("see whether it is meant to be off", () => ports.restrictions.isMeantToBeOff(machine));
  if (staysOff) return await restoreMainsAndLeaveOff(machine, step, ports);
  await switchOn(machine, step, ports);
  await untilTheClusterAnswers(step, ports);
  if (!ports.cluster.absent) await proveReturned(machine, step, ports, before.bootId, before.system);
  if (ports.inventory.machine(machine).hypervisor) await startGuests(machine, await proveAlive(machine, null, step, ports), step, ports);
  await uncordonWhenBack(machine, {}, step, ports);
  return await untilBmcAnswers(machine, step, ports);
}
