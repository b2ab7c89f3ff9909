import { type Act, type ActOutcome, answerOrReason, type Duration, ignoreDeviceFailure, type Observation, type Step } from "#events";
import type { Ports } from "../define/define.ts";
import { bootTimeout } from "../probes/lost.ts";
import { askBmc, bmcAnswers, requireOutlets, unprovenNow, whatAnswersOn } from "../probes/mains.ts";
import { powerOnStep } from "../rules/journals.ts";
import { isCutByOutlets } from "../rules/mains.ts";
import { restoreMains } from "./outlets.ts";
import { powerOn } from "./power.ts";
import { nodeIfReachable } from "./restarted.ts";
import type { Adapt } from "./steps.ts";

/** How long a BMC may take to respond after its outlets are turned on. Large servers need several minutes. */
const bmcStart: Duration = "10m";

/**
 * Powers a machine on: first its outlets if they are off, then through its BMC. If neither can start the machine, an operator is asked to
 * do it. Returns `already` if the machine may have been on before.
 *
 * @param adapt is applied to the first action that may start the machine
 */
export async function switchOn(machine: string, step: Step, ports: Ports, adapt: Adapt = (act) => act): Promise<ActOutcome["result"]> {
  const facts = ports.inventory.machine(machine);
  const { bmc, mains } = facts;
  if (mains && !isCutByOutlets(facts)) await untilEitherAnswers(machine, step, ports);
  if (mains && (await restoreMains(machine, step, ports, { first: adapt }))) {
    await startWithMains(machine, step, ports);
    return "done";
  }
  if (bmc) {
    // A suspended machine resumes without a boot, so no new boot id may be expected of it.
    const isSuspended = async (signal: AbortSignal) =>
      (await ports.power.of(machine).state(signal).catch(ignoreDeviceFailure))?.suspended === true;
    const resumes = bmc.can?.includes("resume") && (await step.read("see whether it is suspended", isSuspended));
    const { result } = await step.act(powerOnStep, adapt(powerOnUnlessRunning(machine, step, ports)));
    return resumes && result === "done" ? "already" : result;
  }
  if (!mains) await byHand(machine, "has no BMC:", step, ports, startsToAnswer(machine, ports));
  else if (!(await step.read("see whether it answers", async (signal) => (await whatAnswersOn(machine, ports, signal)) ?? null)))
    await byHand(machine, `has power, but is not responding. Use \`lightsout power cycle ${machine} --hard\`, or`, step, ports);
  return "already";
}

/**
 * A power-on that is no longer needed if the BMC is silent and the kubelet renews its lease: somebody has started the machine manually. The
 * run must then go on to check the boot id, or the machine would keep its taint and cordon until the BMC is repaired.
 */
function powerOnUnlessRunning(machine: string, step: Step, ports: Ports): Act {
  const act = powerOn(machine, ports);
  let firstRenewal: string | undefined;
  const orRunning = async (observe: Act["observe"], signal: AbortSignal): Promise<Observation> => {
    try {
      return await observe(signal);
    } catch (error) {
      const isMarked = step.left("cordon") ?? step.left("out-of-service-taint");
      const renewal = isMarked && (await nodeIfReachable(machine, ports, signal))?.leaseRenewed;
      firstRenewal ??= renewal;
      if (renewal === undefined || renewal === firstRenewal) throw error;
      return { is: "done", isNeedless: true, seen: "its BMC is not responding, but its kubelet is running" };
    }
  };
  return { ...act, before: (signal) => orRunning(act.before ?? act.observe, signal), observe: (signal) => orRunning(act.observe, signal) };
}

/**
 * Waits until the outlets or the BMC respond, because both have to start after a blackout. Either is enough: an outlet may stay off, and
 * then the BMC never responds.
 */
async function untilEitherAnswers(machine: string, step: Step, ports: Ports): Promise<void> {
  const answers = async (signal: AbortSignal) =>
    typeof (await answerOrReason(() => requireOutlets(machine, ports, signal))) !== "string" || bmcAnswers(machine, ports, signal);
  await step.until("its outlets or its BMC answer", answers, { every: "15s", within: bmcStart, planned: true });
}

/**
 * Starts a machine whose outlets were just turned on. The machine is expected to start by itself only if a drill has shown that it does.
 */
async function startWithMains(machine: string, step: Step, ports: Ports): Promise<void> {
  const facts = ports.inventory.machine(machine);
  if (!facts.bmc) {
    const unproven = await step.read(
      "see whether it starts with mains",
      async (signal) => (await unprovenNow(machine, ports, signal)) ?? null,
    );
    if (unproven !== null) await byHand(machine, `has power again, but ${unproven}. If it does not start,`, step, ports);
    return;
  }
  const answering = async (signal: AbortSignal) => {
    const [answers, life] = await Promise.all([bmcAnswers(machine, ports, signal), whatAnswersOn(machine, ports, signal)]);
    return answers ? "its BMC" : life;
  };
  let answered = await step.until("it or its BMC answers", answering, { every: "15s", within: bmcStart, planned: "its BMC" });
  if (answered === undefined) {
    await byHand(machine, "has power again, but has not started, and its BMC does not answer:", step, ports, answering);
    answered = await step.read("see what answers now", answering);
  }
  if (answered === "its BMC") await step.act(powerOnStep, powerOnUnlessRunning(machine, step, ports));
}

/**
 * A probe that succeeds when a machine was unresponsive and then responds. Without a BMC or outlets, its power state cannot be read, and a
 * machine that responds from the start may still be shutting down.
 */
function startsToAnswer(machine: string, ports: Ports): (signal: AbortSignal) => Promise<boolean> {
  let wasSilent = false;
  return async (signal) => {
    const isSilent = (await whatAnswersOn(machine, ports, signal)) === undefined;
    wasSilent ||= isSilent;
    return wasSilent && !isSilent;
  };
}

/** Asks an operator to power the machine on manually. The approval request ends by itself when the machine responds. */
async function byHand(machine: string, why: string, step: Step, ports: Ports, answers?: (signal: AbortSignal) => Promise<unknown>) {
  const needless = answers ?? ((signal: AbortSignal) => whatAnswersOn(machine, ports, signal));
  const ask = `${machine} ${why} power it on manually. Is it on now?`;
  await step.approve("switch it on by hand", { ask, plan: { machine }, within: "24h", needless, doneWhenOvertaken: true });
}

/**
 * Waits until the BMC responds after the outlets were turned on. Then clears the recorded revival, so that the BMC may be revived again.
 */
export async function untilBmcAnswers(machine: string, step: Step, ports: Ports): Promise<boolean> {
  const answers = (signal: AbortSignal) => bmcAnswers(machine, ports, signal);
  if (!(await step.until("its BMC answers", answers, { every: "15s", within: bmcStart }))) return false;
  await step.run("note that its BMC answers", () => ports.restrictions.setRevival(machine, undefined));
  return true;
}

/**
 * Whether a machine that was off starts by itself, now that its outlets are on again. A BMC shows this quickly. Without a BMC, the check
 * takes a whole boot.
 */
export async function startsByItself(machine: string, hasBmc: boolean, step: Step, ports: Ports): Promise<boolean> {
  const runs = async (signal: AbortSignal) => {
    const status = hasBmc ? await askBmc(machine, ports, signal) : "no BMC";
    return typeof status === "string" ? (await whatAnswersOn(machine, ports, signal)) !== undefined : status.state === "on";
  };
  const within = hasBmc ? "2m" : bootTimeout(machine, ports);
  return (await step.until("it starts by itself", runs, { every: hasBmc ? "15s" : "5s", within })) === true;
}
