import type { Step } from "#events";
import type { Ports } from "../../shared/define/define.ts";
import type { Agents } from "../../shared/rules/journals.ts";
import { cannotBeCut } from "../../shared/rules/ways.ts";
import { checkRecovered } from "../../shared/steps/checks.ts";
import { type Before, proveReturned, uncordon } from "../../shared/steps/service.ts";
import { inAnyBoot } from "../../shared/steps/takes-pods.ts";
import type { Unplugged } from "./ask-to-unplug.ts";
import { unlessProofWasFalse } from "./false-proof.ts";
import { freePodsOfUnplugged, untilPluggedIn } from "./manual-fence.ts";
import { type LossWithGrace, verifyLossAgain } from "./silence.ts";
import { wakeLost } from "./wake-lost.ts";

/** What the machine is verified against when it is back. */
interface Expected {
  readonly before: Before;
  readonly daemonSets: Agents;
}

/** A verdict on a lost machine. Each new verdict of a run has the next `round`, which tells its steps from earlier ones. */
export interface JudgedLoss<Loss = LossWithGrace> {
  readonly loss: Loss;
  readonly round: number;
}

/**
 * Recovers a machine whose power Lightsout cannot cut: with one Wake-on-LAN, or with an operator as the fence. Returns the loss if the
 * ordinary recovery must continue instead, and `undefined` if the machine is back in service.
 */
export async function recoverWithoutCut(
  machine: string,
  found: JudgedLoss<LossWithGrace | Unplugged>,
  expected: Expected,
  step: Step,
  ports: Ports,
): Promise<JudgedLoss | undefined> {
  let { loss, round } = found;
  if (cannotBeCut(ports.inventory.machine(machine))) {
    const result = await wakeLost(machine, step, ports);
    if (result !== "down") return await returnUnfenced(machine, result === "woken", expected, step, ports);
    loss = await verifyLossAgain(machine, ++round, step, ports);
  }
  while (loss.is === "unplugged") {
    const checkingStep = unlessProofWasFalse(machine, expected.before.bootId, step, ports, true);
    if (loss.isFenced || (await freePodsOfUnplugged(machine, round, checkingStep, ports))) {
      await untilPluggedIn(machine, loss, checkingStep, ports);
      await returnVerified(machine, expected, checkingStep, ports);
      step.endsAs(undefined, "an operator unplugged it and started it again");
      return undefined;
    }
    loss = await verifyLossAgain(machine, ++round, step, ports);
  }
  return loss.is === "returned" ? await returnUnfenced(machine, false, expected, step, ports) : { loss, round };
}

/** The machine may only have been disconnected from the network, so a new boot is not required. */
async function returnUnfenced(machine: string, wasWoken: boolean, { daemonSets }: Expected, step: Step, ports: Ports): Promise<undefined> {
  await returnVerified(machine, { before: { bootId: null, system: null }, daemonSets: inAnyBoot(Object.keys(daemonSets)) }, step, ports);
  if (wasWoken) step.endsAs(undefined, "it was woken");
  else step.endsAs("needless", "it came back by itself");
}

async function returnVerified(machine: string, { before, daemonSets }: Expected, step: Step, ports: Ports): Promise<void> {
  await proveReturned(machine, step, ports, before.bootId, before.system);
  const finishChecks = await checkRecovered(machine, daemonSets, step, ports);
  await uncordon(machine, step, ports);
  await finishChecks();
}
