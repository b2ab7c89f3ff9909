import { ifAnswered, type Json, nodeLost, nodeReady, nodeRetired, RefusedError, type Step } from "#events";
import type { Ports } from "../shared/define/define.ts";
import { defineRunbook } from "../shared/define/runbook.ts";
import { watchesOf } from "../shared/probes/watcher.ts";
import { type Agents, evidenceStep } from "../shared/rules/journals.ts";
import type { LossEvidence } from "../shared/rules/recovery/loss.ts";
import { clearNextStart } from "../shared/steps/boot.ts";
import { finishingRecovery } from "../shared/steps/bring-back.ts";
import { stayOff } from "../shared/steps/power.ts";
import { type Before, noteBefore, returnToService, verifyReturn } from "../shared/steps/service.ts";
import { noteSleep } from "../shared/steps/sleeper.ts";
import type { FailIf } from "../shared/steps/steps.ts";
import { switchOn, untilBmcAnswers } from "../shared/steps/switch-on.ts";
import { noteLastAgents } from "../shared/steps/takes-pods.ts";
import { whyTalosIsUnchecked } from "../shared/steps/talos-health.ts";
import { returnRecovered, uncordonWhenBack } from "../shared/steps/uncordon-verified.ts";
import { falseProof } from "./steps/false-proof.ts";
import { type Fenced, fenceLost } from "./steps/fence-lost.ts";
import { askIfFoundOff, evidenceWith } from "./steps/lost.ts";
import { verifyLoss } from "./steps/silence.ts";
import { recoverWithoutCut } from "./steps/without-cut.ts";

/**
 * Recover an unresponsive machine: wait for the grace period, confirm that it is down, fence it through its BMC or outlets, power it on and
 * verify it. Asks for approval if that is not safe, and asks you to unplug a machine whose power it cannot cut.
 */
export default defineRunbook(
  {
    id: "node-lost",
    revision: 7,
    ifInterrupted: finishingRecovery,
    on: nodeLost,
    acts: ["cordon", "power-off", "force-off", "mains-off", "taint-out-of-service", "mains-on", "boot-once", "power-on"],
    // The guards judge this action before the first one. So a machine is not cordoned for a recovery that cannot happen.
    certain: ["force-off"],
    aim: "on",
    // A mass failure blocks this runbook, because the network is then the likely cause.
    recovery: true,
    cancelOn: nodeRetired,
    // An open approval request is withdrawn when the Node is Ready again.
    overtakenBy: nodeReady,
    // A guard asks this if the recovery needs approval, for example at trust `ask`.
    question: (machine) => `${machine} stopped responding. May Lightsout power-cycle it?`,
    timeout: "2h",
    // The site's budget limits how often a machine, and the fleet, may be restarted.
    usesSiteBudget: true,
    traits: {
      operation: "a recovery",
      worksOn: "machine",
      takesOverFrom: [],
      quietHours: "ignores",
      mayRestartOneOfTwo: false,
      ifParentTimesOut: "continue",
      checks: "recovery",
      label: "Recovering",
      phrases: ["is being recovered", "was recovered", "needed no recovery"],
    },
  },
  async ({ event, step, ports }) => {
    const { machine, incident } = event.data;
    await refuseIfAsleep(machine, step, ports);

    // Wait until the machine has been silent for its grace period, or until its BMC shows that waiting cannot help.
    const found = await verifyLoss(machine, incident, step, ports);
    if (found.is === "returned") return await returnWithoutRestart(event.data, step, ports);

    const evidence = await saveEvidence(machine, found.is !== "unplugged", step, ports);

    // If Lightsout cannot cut the power, an operator unplugs the machine. Unless the BMC responds again, the recovery ends there.
    const loss = await recoverWithoutCut(machine, found, evidence, step, ports);
    if (!loss) return;

    const fence = await forceOffAndFreePods(event.data, loss, evidence, step, ports);
    await powerOnAfterFence(machine, fence, step, ports);
    await verifyAndUncordon(machine, evidence, fence, step, ports);
  },
);

/** The event's data. `incident` and `openedAt` are absent if another program reported the loss. */
interface LossReport {
  readonly machine: string;
  readonly incident?: string | undefined;
  readonly openedAt?: string | undefined;
}

/** What is known of the machine before its power is touched. */
interface SavedEvidence {
  /** The BMC's log and readings, and the list of pods. Operators see these in the run. */
  readonly readings: Json;
  /** The boot ID and the system version, with which the restarted machine is compared. */
  readonly before: Before;
  /** The DaemonSets that were ready, and must be ready again. */
  readonly daemonSets: Agents;
}

interface Fence extends Fenced {
  /** Fails the run if the kubelet still reports from the old boot, which means that the BMC's Off was false. */
  readonly ifStillRuns: FailIf;
}

/** Lightsout powered a sleeping machine off to save energy, so its silence is no failure. */
async function refuseIfAsleep(machine: string, step: Step, ports: Ports): Promise<void> {
  if (await noteSleep(machine, step, ports))
    throw new RefusedError(`${machine} is asleep, so it needs no recovery`, { hint: `To wake it: lightsout wake ${machine}` });
}

/** The machine came back by itself, so the power is not touched. A cordon or taint that an earlier run has left is removed. */
async function returnWithoutRestart({ machine, incident }: LossReport, step: Step, ports: Ports): Promise<undefined> {
  await returnToService(machine, step, ports, () => uncordonWhenBack(machine, {}, step, ports));
  // Without an incident, Lightsout never saw the Node fail. Kubernetes may report a Node as Ready although its machine hangs.
  const stillReady = `its Node is Ready, so it was not power-cycled. If it hangs anyway: lightsout power cycle ${machine} --hard`;
  step.endsAs("needless", incident === undefined ? stillReady : "it came back by itself");
}

/** Records what a power cycle would destroy, and what the machine is verified against afterwards. */
async function saveEvidence(machine: string, readsBmc: boolean, step: Step, ports: Ports): Promise<SavedEvidence> {
  const collect = (signal: AbortSignal): Promise<Json> => evidenceWith(watchesOf(ports).get(machine)?.seen, machine, ports, signal);
  const readings = readsBmc ? await step.read(evidenceStep, collect) : null;
  const before = await noteBefore(machine, step, ports);
  const daemonSets = await noteLastAgents(machine, step, ports);
  return { readings, before, daemonSets };
}

/**
 * Cordons the Node and forces the machine off. Only when the machine is confirmed off does the Node get the out-of-service taint, which lets
 * its pods and volumes move. If the machine was off already, somebody may be working on it, so powering it on may need approval.
 */
async function forceOffAndFreePods(
  report: LossReport,
  loss: LossEvidence,
  evidence: SavedEvidence,
  step: Step,
  ports: Ports,
): Promise<Fence> {
  const { machine, openedAt } = report;
  const { afterTaint, whileTainted } = falseProof(machine, evidence.before.bootId, step, ports);
  const mayPowerOn = (): Promise<boolean> => askIfFoundOff(machine, openedAt, evidence.readings, step, ports);
  const fenced = await fenceLost(machine, loss, whileTainted, step, ports, mayPowerOn);
  return { ...fenced, ifStillRuns: fenced.wasTainted ? afterTaint : whileTainted };
}

/** Powers the machine on once it has been off for long enough, unless somebody else has powered it on meanwhile. */
async function powerOnAfterFence(machine: string, fence: Fence, step: Step, ports: Ports): Promise<void> {
  // A network boot that an earlier run has set up would reinstall the machine.
  await clearNextStart(machine, step, ports);
  if (fence.outcome === "started-by-others") return;
  await stayOff(machine, step, ports);
  await switchOn(machine, step, ports);
}

/**
 * Removes the taint once the Node reports a new boot, and uncordons the Node when it is Ready with its GPUs and DaemonSets. If
 * the machine does not return, the run fails and operators are notified: there is no second power cycle.
 */
async function verifyAndUncordon(machine: string, evidence: SavedEvidence, fence: Fence, step: Step, ports: Ports): Promise<void> {
  const { before, daemonSets } = evidence;
  await verifyReturn(machine, before, step, ports, fence.ifStillRuns);
  let result = results[fence.outcome];
  const afterUncordon = async (): Promise<void> => {
    const unchecked = await reportRecovery(machine, fence, step, ports);
    if (unchecked) result += `. ${unchecked}`;
    if (fence.usedOutletsForDeadBmc) await untilBmcAnswers(machine, step, ports);
  };
  await returnRecovered(machine, daemonSets, step, ports, { afterUncordon });
  // The code `needless` keeps a machine that somebody else has started from counting as a recovery by Lightsout.
  step.endsAs(fence.outcome === "started-by-others" ? "needless" : undefined, result);
}

const results: Readonly<Record<Fenced["outcome"], string>> = {
  "forced-off": "it was power-cycled",
  "found-off": "it was found off, and was powered on",
  "started-by-others": "it was off, and somebody else powered it on",
};

/** Writes a Kubernetes Event for the Node. Returns why Talos could not be checked, if that is so. */
async function reportRecovery(machine: string, fence: Fence, step: Step, ports: Ports): Promise<string | null | undefined> {
  const wasStartedByOthers = fence.outcome === "started-by-others";
  const message = `${wasStartedByOthers ? "verified" : "brought back and verified"} by run ${step.self.run}`;
  return await step.run("report", async (signal) => {
    await ports.cluster.report(machine, { reason: "LightsoutRecovered", message, type: "Normal" });
    return await ifAnswered(() => whyTalosIsUnchecked(machine, step, ports, signal), signal);
  });
}
