// The fence of a machine that an operator has unplugged. Lightsout sends the machine nothing.
import { type Act, GateMissedError, noDeadline, nodeReady, RefusedError, StalledError, type Step } from "#events";
import type { Ports } from "../../shared/define/define.ts";
import { manualFencePrefix, plugInWait } from "../../shared/rules/journals.ts";
import { cordonLost } from "../../shared/steps/cordon-lost.ts";
import { releaseStorage, StartedWhileFencedError } from "../../shared/steps/release-storage.ts";
import { type FailIf, outageAttempts, prefixed, unlessNeedless, untilOrFail } from "../../shared/steps/steps.ts";
import { removeOwnCordon } from "../../shared/steps/uncordon.ts";
import { confirmedPowers, readStuckPods, signOfLife, whyUnconfirmed } from "../probes/manual-fence.ts";
import type { Unplugged } from "./ask-to-unplug.ts";

/** Makes an action send nothing unless the confirmation is still valid. */
function whileConfirmed(act: Act, { cause }: Unplugged, ports: Ports): Act {
  const { machine, verb } = act;
  return {
    ...unlessNeedless((signal) => whyUnconfirmed(machine, cause, ports, signal), act),
    async perform(permit) {
      try {
        return await act.perform(permit);
      } catch (error) {
        if (!(error instanceof RefusedError)) throw error;
        // The next attempt finds no confirmation and journals that, so a resumed run takes the same path.
        const why = "the last check could not verify that it is off";
        await ports.manualFences.endAttestation(machine, why);
        throw new GateMissedError(machine, verb, `not sent: ${why}`);
      }
    },
  };
}

/**
 * Cordons and taints the Node, and waits until its pods and volumes are gone. Returns false if the operator must confirm again.
 *
 * @param round tells the steps of one confirmation from those of the next
 */
export async function freePodsOfUnplugged(
  machine: string,
  loss: Unplugged,
  round: number,
  failIf: FailIf,
  run: Step,
  ports: Ports,
): Promise<boolean> {
  const step = prefixed(run, `${manualFencePrefix}${round}: `);
  const premise = { eachAct: (act: Act): Act => whileConfirmed(act, loss, ports) };
  await cordonLost(machine, step, ports, { premise });
  try {
    if (await releaseStorage(machine, step, { ...ports, power: confirmedPowers(ports) }, { premise, failIf })) return true;
  } catch (error) {
    if (error instanceof StartedWhileFencedError) return true;
    throw error;
  }
  if (step.left("cordon")) await removeOwnCordon(machine, step, ports);
  return false;
}

/** Ends the confirmation's authority, tells the operator to plug the machine in, and waits without a deadline until it responds. */
export async function untilPluggedIn(machine: string, { cause }: Unplugged, failIf: FailIf, step: Step, ports: Ports): Promise<void> {
  const { manualFences } = ports;
  await step.run("use up the confirmation", () => manualFences.markUsed(machine), { attempts: outageAttempts });
  let pods: readonly string[] | undefined;
  const responds = async (signal: AbortSignal): Promise<string> => {
    const life = await signOfLife(machine, ports, signal);
    if (life !== undefined) return life;
    if (pods?.length !== 0) pods = await readStuckPods(machine, ports, signal);
    await manualFences.offer(machine, { stage: "plug-in", cause, run: step.self.run, pods });
    throw new StalledError("an operator must plug it in and power it on");
  };
  const life = await untilOrFail(failIf, step, plugInWait, responds, {
    every: "15s",
    within: noDeadline,
    paused: true,
    countsOutages: true,
    wakeOn: nodeReady,
  });
  const endFence = async (): Promise<void> => {
    await manualFences.offer(machine, undefined);
    if (await manualFences.attestation(machine)) await manualFences.endAttestation(machine, `it is back: ${life}`);
  };
  await step.run("end the manual fence", endFence, { attempts: outageAttempts });
}
