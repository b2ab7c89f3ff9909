import type { Step } from "#events";
import type { Ports } from "../../shared/define/define.ts";
import type { Agents } from "../../shared/rules/journals.ts";
import { cannotBeCut } from "../../shared/rules/ways.ts";
import { type Before, verifyReturn } from "../../shared/steps/service.ts";
import { inAnyBoot } from "../../shared/steps/takes-pods.ts";
import { returnRecovered } from "../../shared/steps/uncordon-verified.ts";
import type { Unplugged } from "./ask-to-unplug.ts";
import { falseProof } from "./false-proof.ts";
import { freePodsOfUnplugged, untilPluggedIn } from "./manual-fence.ts";
import { type LossWithGrace, verifyLossAgain } from "./silence.ts";
import { wakeLost } from "./wake-lost.ts";

/** What the machine is verified against when it is back. */
interface Expected {
  readonly before: Before;
  readonly daemonSets: Agents;
}

/**
 * Recovers a machine whose power Lightsout cannot cut: with one Wake-on-LAN, or with an operator as the fence. Returns the loss if the
 * ordinary recovery must continue instead, and `undefined` if the machine is back in service.
 */
export async function recoverWithoutCut(
  machine: string,
  found: LossWithGrace | Unplugged,
  expected: Expected,
  step: Step,
  ports: Ports,
): Promise<LossWithGrace | undefined> {
  let loss = found;
  // Each new verdict has the next round, which tells its steps from earlier ones.
  let round = 1;
  if (loss.is !== "unplugged" && cannotBeCut(ports.inventory.machine(machine))) {
    const result = await wakeLost(machine, step, ports);
    if (result !== "down") return await returnUnfenced(machine, result === "woken", expected, step, ports);
    loss = await verifyLossAgain(machine, ++round, step, ports);
  }
  while (loss.is === "unplugged") {
    const ifStillRuns = falseProof(machine, expected.before.bootId, step, ports, true).afterTaint;
    if (loss.isFenced || (await freePodsOfUnplugged(machine, loss, round, ifStillRuns, step, ports))) {
      await untilPluggedIn(machine, loss, ifStillRuns, step, ports);
      await verifyReturn(machine, expected.before, step, ports, ifStillRuns);
      const note = await checkAndUncordon(machine, expected.daemonSets, step, ports);
      step.endsAs(undefined, `an operator unplugged it and started it again${note}`);
      return undefined;
    }
    loss = await verifyLossAgain(machine, ++round, step, ports);
  }
  return loss.is === "returned" ? await returnUnfenced(machine, false, expected, step, ports) : loss;
}

/** The machine may only have been disconnected from the network, so a new boot is not required. */
async function returnUnfenced(machine: string, wasWoken: boolean, { daemonSets }: Expected, step: Step, ports: Ports): Promise<undefined> {
  await verifyReturn(machine, { bootId: null, system: null }, step, ports);
  const note = await checkAndUncordon(machine, inAnyBoot(Object.keys(daemonSets)), step, ports);
  if (wasWoken) step.endsAs(undefined, `it was woken${note}`);
  else step.endsAs("needless", `it came back by itself${note}`);
}

/**
 * A quarantined machine stays cordoned: `late-return` ends a quarantine for a failed boot, and an operator ends any other. Returns what the
 * run's result must add.
 */
async function checkAndUncordon(machine: string, daemonSets: Agents, step: Step, ports: Ports): Promise<string> {
  if (await step.read("check for a quarantine", () => ports.manualFences.isQuarantined(machine)))
    return `. It stays cordoned while it is quarantined. If that does not end by itself: lightsout release ${machine}`;
  await returnRecovered(machine, daemonSets, step, ports);
  return "";
}
