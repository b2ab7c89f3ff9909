import { type ActOutcome, controlPlaneLost, DeviceError, nodeReady, nodeRetired, type Step, TerminalError } from "#events";
import type { Ports } from "../shared/define/define.ts";
import { defineRunbook } from "../shared/define/runbook.ts";
import { previewStart } from "../shared/previews/power.ts";
import { bootTimeout } from "../shared/probes/lost.ts";
import { agentsIn, agentsStep, bootIdStep, powerOffStep } from "../shared/rules/journals.ts";
import { isCutByOutlets } from "../shared/rules/mains.ts";
import { whyNeedless } from "../shared/rules/quorum-loss.ts";
import { clearNextStart } from "../shared/steps/boot.ts";
import { bringBack, finishingRestart } from "../shared/steps/bring-back.ts";
import { withLastReading } from "../shared/steps/last-reading.ts";
import { cutMains } from "../shared/steps/mains.ts";
import { forceOff, stayOff } from "../shared/steps/power.ts";
import { proveReturned, untilTheClusterAnswers } from "../shared/steps/service.ts";
import { type Adapt, unlessNeedless } from "../shared/steps/steps.ts";
import { switchOn } from "../shared/steps/switch-on.ts";
import { inAnyBoot } from "../shared/steps/takes-pods.ts";
import { returnRecovered } from "../shared/steps/uncordon-verified.ts";
import { askQuorum } from "./probes/quorum.ts";

/**
 * Power-cycle an unresponsive control plane once while etcd has no quorum, without a cordon or a taint, and verify it when the Kubernetes
 * API returns. Sends nothing if the machine responds or quorum is back.
 */
export default defineRunbook(
  {
    id: "control-plane-lost",
    revision: 4,
    ifInterrupted: {
      after: finishingRestart.after,
      async finish(run) {
        await bringBack(run);
        await returnRecovered(run.machine, agentsIn(run.entries), run.step, run.ports);
        return { is: "done" };
      },
    },
    on: controlPlaneLost,
    acts: ["force-off", "mains-off", "mains-on", "boot-once", "power-on"],
    aim: "on",
    recovery: true,
    cancelOn: nodeRetired,
    overtakenBy: nodeReady,
    question: (machine) => `The Kubernetes API is down, and the control plane ${machine} does not respond. Power-cycle it?`,
    timeout: "2h",
    usesSiteBudget: true,
    traits: {
      operation: "a control plane recovery",
      worksOn: "machine",
      takesOverFrom: [],
      quietHours: "ignores",
      mayRestartOneOfTwo: false,
      ifParentTimesOut: "continue",
      checks: "recovery",
      label: "Recovering",
      phrases: ["is being recovered", "was recovered", "was not recovered"],
      preview: previewStart,
    },
  },
  async ({ event, step, ports }) => {
    const { machine } = event.data;
    // Later recoveries read this boot id from the journal, and so know that the machine was already power-cycled in this boot.
    const bootId = await step.read(bootIdStep, () => event.data.bootId);
    const agents = await step.read(agentsStep, () => inAnyBoot(event.data.daemonSets ?? []));

    const { code, result, seen } = await forceOffWhileSilent(machine, step, ports);
    if (code === "not-needed") {
      step.endsAs("needless");
      return `${seen}, so it was not power-cycled`;
    }

    await clearNextStart(machine, step, ports);
    await stayOff(machine, step, ports);
    await switchOn(machine, step, ports);
    await untilItResponds(machine, step, ports);
    await untilTheClusterAnswers(step, ports);
    await proveReturned(machine, step, ports, bootId);
    await returnRecovered(machine, agents, step, ports);
    step.endsAs(undefined, result === "already" ? "it was found off, and was powered on" : "it was power-cycled");
    return undefined;
  },
);

/** Forces the machine off through its outlets or its BMC. Nothing is sent if the machine responds or quorum is back at the last moment. */
async function forceOffWhileSilent(machine: string, step: Step, ports: Ports): Promise<Pick<ActOutcome, "code" | "result" | "seen">> {
  const whyNot = async (signal: AbortSignal): Promise<string | null> => whyNeedless(machine, await askQuorum(ports, signal)) ?? null;
  const whileSilent: Adapt = (act) => unlessNeedless(whyNot, step.self.isPlan ? act : withLastReading(act, ports));
  return isCutByOutlets(ports.inventory.machine(machine))
    ? await cutMains(machine, step, withoutNodes(machine, ports), { first: whileSilent })
    : await step.act(powerOffStep, whileSilent(forceOff(machine, ports)));
}

/**
 * Returns ports on which listing the Nodes fails at once. `cutMains` lists the Nodes before it turns outlets off, and without quorum that
 * request could only time out.
 */
function withoutNodes(machine: string, ports: Ports): Ports {
  const about = { target: machine, operation: "list the Nodes", effect: "none" } as const;
  const nodes = () => Promise.reject(new DeviceError("LO_CLUSTER_UNREACHABLE", about, "etcd has no quorum"));
  return { ...ports, cluster: { ...ports.cluster, nodes } };
}

/**
 * Waits until the machine responds or quorum is back. A machine that does not boot must be reported here, because without that machine the
 * Kubernetes API may never return.
 */
async function untilItResponds(machine: string, step: Step, ports: Ports): Promise<void> {
  const responds = async (signal: AbortSignal): Promise<boolean> => whyNeedless(machine, await askQuorum(ports, signal)) !== undefined;
  const options = { every: "10s", within: bootTimeout(machine, ports), countsOutages: true, planned: true } as const;
  if (await step.until("wait for it to respond", responds, options)) return;
  step.endsAs("not-booted");
  throw new TerminalError(`${machine} was powered on, but did not respond in time. It will not be power-cycled again`, {
    hint: `Check its console. To force another power cycle: lightsout power cycle ${machine} --hard --confirm ${machine}`,
  });
}
