import type { PowerStatus } from "#adapters/power/port.ts";
import { powerCycle, type Step } from "#events";
import type { Ports } from "../shared/define/define.ts";
import { defineRunbook } from "../shared/define/runbook.ts";
import { type BootSeen, lookAtBoot } from "../shared/probes/start.ts";
import { type Agents, bootIdStep } from "../shared/rules/journals.ts";
import { passive } from "../shared/rules/traits.ts";
import { probeWhileOff, proveAlive, type WhileOff } from "../shared/steps/alive.ts";
import { clearNextStart } from "../shared/steps/boot.ts";
import { finishingRestart } from "../shared/steps/bring-back.ts";
import { detachedOrAgreed } from "../shared/steps/detached.ts";
import { takeOutOfService } from "../shared/steps/drain.ts";
import { startGuests } from "../shared/steps/guests.ts";
import { stayOff } from "../shared/steps/power.ts";
import { onSince, orUpSince, type StartedSince, startedSince } from "../shared/steps/restarted.ts";
import { type Before, noteSystem, proveReturned, untilTheClusterAnswers } from "../shared/steps/service.ts";
import { restoreIfAsleep } from "../shared/steps/sleeper.ts";
import { askIfSwitchedOff, refuseIfOff, switchOff } from "../shared/steps/switch-off.ts";
import { switchOn } from "../shared/steps/switch-on.ts";
import { inAnyBoot, noteLastAgents } from "../shared/steps/takes-pods.ts";
import { uncordonWhenBack } from "../shared/steps/uncordon-verified.ts";
import { requireWayToSwitchOff } from "../shared/steps/wake-only.ts";

/**
 * Power a machine off, confirm that it is off, power it on and verify it. Skips the restart if the machine has already restarted since the
 * request.
 */
export default defineRunbook(
  {
    id: "power-cycle",
    revision: 7,
    ifInterrupted: finishingRestart,
    on: powerCycle,
    acts: ["cordon", "os-shutdown", "power-off", "force-off", "mains-off", "mains-on", "boot-once", "power-on"],
    aim: "on",
    // A guard asks this if the power cycle needs approval.
    question: (machine) => `May Lightsout power-cycle ${machine}?`,
    timeout: "2h",
    // The boot is read as soon as the request arrives, because the run may have to wait for another run on this machine. The step of
    // this name in `recordBoot` returns that reading.
    notes: { step: bootIdStep, read: lookAtBoot },
    traits: {
      operation: "a power cycle",
      worksOn: "machine",
      acceptsHypervisor: true,
      takesOverFrom: ["power-off", "remove", "wake", "sleep"],
      quietHours: "ignores",
      mayRestartOneOfTwo: false,
      ifParentTimesOut: "continue",
      label: "Restarting",
      phrases: passive("power-cycled"),
    },
  },
  async ({ event, step, ports }) => {
    const { machine, hard, onlyIfOn } = event.data;
    const boot = await recordBoot(machine, step, ports);

    // Any restart since the request fulfils it. Otherwise one hang could lead to two power cycles.
    const earlierRestart = await findRestartSinceRequest(machine, boot, step, ports);
    if (earlierRestart) return await verifyOtherRestart(machine, boot, earlierRestart, step, ports);
    if (onlyIfOn) await refuseIfOff(machine, step, ports);

    const drain = await cordonAndDrainUnlessHard(machine, hard, step, ports);
    const restartMeanwhile = await powerOffUnlessRestarted(machine, { hard, boot, drain }, step, ports);
    if (restartMeanwhile) return await verifyOtherRestart(machine, boot, restartMeanwhile, step, ports);

    const livenessWhileOff = await powerOnAfterPause(machine, step, ports);
    const verification = await verifyAndUncordon(machine, boot, livenessWhileOff, step, ports);
    return sentences(drain.skipped, verification);
  },
);

/** The boot that the request is meant to end. */
interface Boot {
  /** The boot ID and the system version, with which the restarted machine is compared. */
  readonly before: Before;
  /** The DaemonSets that were ready, and must be ready again. */
  readonly daemonSets: Agents;
  /** Checks whether the machine has restarted since the request. */
  readonly restartedSince: StartedSince;
}

/** A restart that this run did not cause. */
interface OtherRestart {
  /** Tells the operator who restarted the machine. */
  readonly message: string | undefined;
}

interface Drain {
  /** The machine's power state before the drain. */
  readonly power: PowerStatus["state"];
  /** Tells the operator what was skipped because the Kubernetes API did not respond. */
  readonly skipped: string | undefined;
}

async function recordBoot(machine: string, step: Step, ports: Ports): Promise<Boot> {
  // Earlier revisions recorded only the boot ID, as a string, and a run keeps this value when it is interrupted and restarted.
  const noted = await step.read<BootSeen | string | null>(bootIdStep, (signal) => lookAtBoot(machine, ports, signal));
  const seen = noted !== null && typeof noted === "object" ? noted : { bootId: noted };
  const before = await noteSystem(machine, seen.bootId, step, ports, { unlessAway: true });
  const daemonSets = before.bootId === null ? {} : await noteLastAgents(machine, step, ports);
  return { before, daemonSets, restartedSince: startedSince(machine, { ...seen, position: step.self.position }, ports) };
}

async function findRestartSinceRequest(machine: string, boot: Boot, step: Step, ports: Ports): Promise<OtherRestart | undefined> {
  const check = orUpSince(boot.restartedSince, machine, step.self.position, ports);
  const message = await step.read("see whether it was started anew since", check);
  return message ? { message } : undefined;
}

/**
 * Cordons the Node, drains it and waits for its storage to detach. An operator is asked if pods or volumes cannot be moved. A `hard`
 * request only cordons the Node, so its pods and volumes stay assigned to it.
 */
async function cordonAndDrainUnlessHard(machine: string, hard: boolean, step: Step, ports: Ports): Promise<Drain> {
  // A machine that cannot be powered off is refused before any pod is evicted.
  await requireWayToSwitchOff(machine, hard, step, ports);
  const { power, undone } = await takeOutOfService(machine, step, ports, hard);
  if (!hard && power !== "off") await detachedOrAgreed(machine, step, ports);
  return { power, skipped: undone };
}

/**
 * Shuts the machine down, or forces it off if the request is `hard`, and confirms that it is off. A guard or the drain may have delayed the
 * run, so the machine is checked once more just before: if it has restarted, it stays on, and that restart is returned.
 */
async function powerOffUnlessRestarted(
  machine: string,
  { hard, boot, drain }: { readonly hard: boolean; readonly boot: Boot; readonly drain: Drain },
  step: Step,
  ports: Ports,
): Promise<OtherRestart | undefined> {
  const wasOff = drain.power === "off";
  // The guards of a power-off would wait for the unreachable Kubernetes API, which may need this very machine to be powered on.
  if (wasOff && drain.skipped !== undefined) return undefined;

  const restartedSince = wasOff ? onSince(boot.restartedSince, machine) : boot.restartedSince;
  const { code, result, seen } = await switchOff(machine, hard, step, ports, { since: restartedSince });
  if (code === "restarted") return { message: seen };

  // If somebody else powered the machine off during the run, they may be working on it.
  if (result === "already" && drain.power === "on") await askIfSwitchedOff(machine, step, ports);
  return undefined;
}

/**
 * Powers the machine on once it has been off for long enough. Returns what the machine's liveness check (the key `alive`) showed while the
 * machine was off: without a cluster, a check that failed then and passes later is the proof of a new boot.
 */
async function powerOnAfterPause(machine: string, step: Step, ports: Ports): Promise<WhileOff> {
  // The Node of a sleeping machine was deleted, and gets its labels and taints back before the kubelet starts.
  await restoreIfAsleep(machine, step, ports);
  // A network boot that an earlier run has set up would reinstall the machine.
  await clearNextStart(machine, step, ports);
  await stayOff(machine, step, ports);
  const livenessWhileOff = await probeWhileOff(machine, step, ports);
  await switchOn(machine, step, ports);
  return livenessWhileOff;
}

/**
 * Uncordons the Node when it is Ready in a new boot, with its GPUs and DaemonSets. If the machine does not return, the run fails and
 * operators are notified: there is no second power cycle. A site without a cluster has only the liveness check, and gets a sentence about
 * what that check has verified.
 */
async function verifyAndUncordon(machine: string, boot: Boot, whileOff: WhileOff, step: Step, ports: Ports): Promise<string | undefined> {
  if (ports.cluster.absent) return await startGuests(machine, await proveAlive(machine, whileOff, step, ports), step, ports);
  // Without a boot ID, the Kubernetes API may have been down when the request arrived.
  if (boot.before.bootId === null) await untilTheClusterAnswers(step, ports);
  await proveReturned(machine, step, ports, boot.before.bootId, boot.before.system);
  await uncordonWhenBack(machine, boot.daemonSets, step, ports);
  return undefined;
}

/** Verifies and uncordons a machine that restarted without this run. The run then ends as `needless`. */
async function verifyOtherRestart(machine: string, boot: Boot, restart: OtherRestart, step: Step, ports: Ports): Promise<string> {
  let verification: string | undefined;
  if (ports.cluster.absent) verification = await proveAlive(machine, null, step, ports);
  else {
    await untilTheClusterAnswers(step, ports);
    await proveReturned(machine, step, ports, boot.before.bootId, boot.before.system);
    // The DaemonSets may have been recorded after that restart, so their pods need not restart again.
    await uncordonWhenBack(machine, inAnyBoot(Object.keys(boot.daemonSets)), step, ports);
  }
  step.endsAs("needless");
  return sentences(restart.message, verification);
}

const sentences = (...parts: readonly (string | undefined)[]): string => parts.filter(Boolean).join(". ");
