import { type Act, type ActOutcome, type BuiltinAct, hypervisorLost, type Step } from "#events";
import type { Ports } from "../shared/define/define.ts";
import { defineRunbook } from "../shared/define/runbook.ts";
import { previewHypervisorLost } from "../shared/previews/power.ts";
import { hostAnswers } from "../shared/probes/guests.ts";
import { powerOffStep } from "../shared/rules/journals.ts";
import { isCutByOutlets } from "../shared/rules/mains.ts";
import { probeWhileOff, proveAlive } from "../shared/steps/alive.ts";
import { finishingRestart } from "../shared/steps/bring-back.ts";
import { startGuests } from "../shared/steps/guests.ts";
import { withLastReading } from "../shared/steps/last-reading.ts";
import { cutMains } from "../shared/steps/mains.ts";
import { forceOff, stayOff } from "../shared/steps/power.ts";
import { switchOn } from "../shared/steps/switch-on.ts";

/**
 * Power-cycle a hypervisor that is silent with all its guests, or power it on if it is off. Then start and verify its VMs. The guard
 * `hypervisor` always asks for approval first. The Kubernetes API is needed only to verify the VMs.
 */
export default defineRunbook(
  {
    id: "hypervisor-lost",
    revision: 2,
    ifInterrupted: finishingRestart,
    on: hypervisorLost,
    acts: ["force-off", "mains-off", "mains-on", "power-on"],
    aim: "on",
    recovery: true,
    question: (machine) => `The hypervisor ${machine} is down. May Lightsout restart it and its VMs?`,
    timeout: "3h",
    traits: {
      operation: "a hypervisor recovery",
      worksOn: "machine",
      acceptsHypervisor: true,
      takesOverFrom: [],
      quietHours: "ignores",
      mayRestartOneOfTwo: false,
      ifParentTimesOut: "continue",
      label: "Recovering",
      phrases: ["is being recovered", "was recovered", "needed no recovery"],
      preview: previewHypervisorLost,
    },
  },
  async ({ event, step, ports }) => {
    const { machine } = event.data;
    const { code, seen } = await forceOffWhileSilent(machine, step, ports);
    if (code === "not-needed") {
      step.endsAs("needless");
      return seen;
    }
    if (code === "restarted") return await startGuests(machine, await proveAlive(machine, null, step, ports), step, ports);

    await stayOff(machine, step, ports);
    const whileOff = await probeWhileOff(machine, step, ports);
    await switchOn(machine, step, ports);
    const proof = await proveAlive(machine, whileOff, step, ports);
    return await startGuests(machine, proof, step, ports);
  },
);

/**
 * Nothing is sent to a hypervisor that responds again. The code is then `restarted` if an operator has approved the recovery, and so expects
 * the VMs back, and `not-needed` otherwise. The guard `hypervisor` waits while the host boots.
 */
async function forceOffWhileSilent(machine: string, step: Step, ports: Ports): Promise<ActOutcome> {
  const whyNot = async (signal: AbortSignal): Promise<string | null> =>
    (await hostAnswers(machine, ports, signal)) ? "it responds again, so it was not power-cycled" : null;
  const whileSilent = (cut: Act): BuiltinAct => {
    const act = step.self.isPlan ? cut : withLastReading(cut, ports);
    return {
      ...act,
      whyNotAsk: whyNot,
      async before(signal) {
        const seen = await whyNot(signal);
        return seen === null ? await (act.before ?? act.observe)(signal) : { is: "done", code: "restarted", seen };
      },
    };
  };
  return isCutByOutlets(ports.inventory.machine(machine))
    ? await cutMains(machine, step, ports, { first: whileSilent })
    : await step.act(powerOffStep, whileSilent(forceOff(machine, ports)));
}
