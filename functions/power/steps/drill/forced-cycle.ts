import { hasEnded } from "#adapters/cluster/port.ts";
import {
  type Act,
  DeviceError,
  type Drill,
  type Entry,
  explain,
  type PastAct,
  RefusedError,
  type Step,
  TerminalError,
  UnsupportedError,
} from "#events";
import type { Ports } from "../../../shared/define/define.ts";
import { whatAnswersOn } from "../../../shared/probes/mains.ts";
import type { ForceOffWish } from "../../../shared/rules/drill.ts";
import { type Agents, forcedPrefix, mayForceSteps, powerOffStep } from "../../../shared/rules/journals.ts";
import { isCutByOutlets, type OutletIds } from "../../../shared/rules/mains.ts";
import { probeWhileOff, proveAlive } from "../../../shared/steps/alive.ts";
import { actWhenDrained, cannotReturn } from "../../../shared/steps/drained.ts";
import { forfeitLeadership } from "../../../shared/steps/etcd.ts";
import { cutMains } from "../../../shared/steps/mains.ts";
import { offUnlessUnproven } from "../../../shared/steps/off.ts";
import { forceOff } from "../../../shared/steps/power.ts";
import { noteBefore, proveReturned } from "../../../shared/steps/service.ts";
import { outageAttempts, prefixed } from "../../../shared/steps/steps.ts";
import { askIfSwitchedOff } from "../../../shared/steps/switch-off.ts";
import { switchOn } from "../../../shared/steps/switch-on.ts";
import { noteLastAgents, untilAgentsStart } from "../../../shared/steps/takes-pods.ts";
import { type StorageNodes, whyPodsForbid } from "../../rules/drill/force-off.ts";
import { contradictedOff } from "./contradicted-off.ts";
import { proveOutlets } from "./drilled-outlets.ts";

/** The result of a forced power-off. After a failure, the machine may or may not have lost power. */
export type Forced = "proven" | "found-off" | TerminalError;

/** Reads the storage nodes, unless every machine is to be forced off. */
export async function readStorageNodes(wish: ForceOffWish, { cluster, storage }: Ports, signal: AbortSignal): Promise<StorageNodes> {
  if (wish === true) return new Map();
  if (cluster.absent) return "it cannot be drained without a cluster";
  return await storage.nodes(signal).catch((error: unknown) => `it is unknown whether it is a storage node: ${explain(error)}`);
}

/**
 * Why the forced power-off is skipped to protect pods; `null` if it is not skipped. A pod that the drain could not evict stays bound to its
 * Node, so it runs again after the graceful power cycle.
 *
 * @param left the pods that the first drain left on the machine
 */
export function whyPodsStay(machine: string, left: readonly string[], step: Step, { cluster }: Ports): Promise<string | null> {
  const readPods = async (signal: AbortSignal): Promise<string[]> => {
    const pods = await cluster.pods(machine, signal);
    const bound = pods.filter((pod) => !pod.daemonSet && !pod.mirror && !hasEnded(pod) && cannotReturn(pod));
    return bound.map(({ name, namespace }) => `${namespace}/${name}`);
  };
  const read = async (signal: AbortSignal) => whyPodsForbid(left.length > 0 ? left : await readPods(signal)) ?? null;
  return step.read(mayForceSteps[2], read, { attempts: outageAttempts });
}

/** Linux writes cached data after 30 seconds, and looks for such data every 5 seconds. */
const writebackTime = "40s";

/**
 * Waits until the images that a fresh boot has pulled are on the disk. containerd does not sync them, so a forced power-off would leave
 * empty files in an image, which no later boot repairs. Returns the DaemonSets that must start again after the power-off.
 *
 * @param agents the DaemonSets that were ready before the boot
 */
export async function untilImagesAreWritten(machine: string, agents: Agents, run: Step, ports: Ports): Promise<Agents> {
  if (ports.cluster.absent) return agents;
  const step = prefixed(run, forcedPrefix);
  await untilAgentsStart(machine, agents, step, ports);
  await step.sleep("Wait until new images are written to disk", writebackTime);
  return { ...agents, ...(await noteLastAgents(machine, step, ports)) };
}

/**
 * Forces off a drained, running machine with the same actions and readings as a fence, but sets no taint, and then brings the machine back.
 * A failure is returned instead of thrown, so that the machine goes back into service first.
 *
 * @param graceful the measurements of the graceful power cycle
 */
export async function forcedCycle(
  machine: string,
  outlets: OutletIds | undefined,
  graceful: Omit<Drill, "at">,
  run: Step,
  ports: Ports,
): Promise<Forced> {
  const step = prefixed(run, forcedPrefix);
  const { bootId, system } = await noteBefore(machine, step, ports);
  await forfeitLeadership(machine, step, ports);
  const usesOutlets = outlets !== undefined && isCutByOutlets(ports.inventory.machine(machine));
  const forced = usesOutlets ? await byOutlets(machine, outlets, step, ports) : await byBmc(machine, step, ports);
  const whileOff = forced === "proven" && !usesOutlets ? await probeWhileOff(machine, step, ports) : null;
  if (forced instanceof TerminalError) await step.run("invalidate its last drill", () => ports.drills.failForceOff(machine, graceful));
  if (forced === "found-off") await askIfSwitchedOff(machine, step, ports);
  const answers = async (signal: AbortSignal) => (await whatAnswersOn(machine, ports, signal)) !== undefined;
  const stillRuns = forced instanceof TerminalError && (await step.read("see whether it runs", answers));
  // An unresponsive or wrong BMC must not keep a running machine out of service, so the power-on gets a short timeout. It is still sent,
  // because the BMC may have forced off another machine.
  await switchOn(machine, step, ports, (act) => (stillRuns ? { ...act, within: "1m" } : act));
  if (ports.cluster.absent) await proveAlive(machine, whileOff, step, ports);
  else await proveReturned(machine, step, ports, forced instanceof TerminalError ? null : bootId, system);
  return forced;
}

async function byBmc(machine: string, step: Step, ports: Ports): Promise<Forced> {
  const off = forceOff(machine, ports);
  // An `UnsupportedError` would end the run with the machine cordoned.
  const perform: Act["perform"] = (permit) =>
    off.perform(permit).catch((error: unknown) => {
      if (!(error instanceof UnsupportedError)) throw error;
      throw new DeviceError("LO_BMC_REFUSED", { target: machine, operation: off.verb, effect: "none" }, error.message);
    });
  const act: Act = { ...off, perform, mayFail: true, within: "3m" };
  const { failure, result } = await actWhenDrained(powerOffStep, act, step, ports);
  if (result === "already") return "found-off";
  await step.sleep("let it be off long enough", ports.inventory.machine(machine).offFor);
  const contradicted = await contradictedOff(machine, step, ports);
  if (contradicted) return contradicted;
  if (result === "left-undone") {
    const why = failure === undefined ? "its BMC did not confirm the power-off" : `its BMC refused or ignored the request (${failure})`;
    return failed(machine, why);
  }
  if (ports.cluster.absent) return "proven";
  const readAgain = (signal: AbortSignal) =>
    offUnlessUnproven(machine, ports, signal).then(
      () => ({ objection: null }),
      (error: unknown) => (error instanceof RefusedError ? { objection: error.message } : Promise.reject(error)),
    );
  const timing = { every: "5s", within: "2m", planned: { objection: null } } as const;
  const reading = await step.until<{ objection: string | null }>("read Off a second time", readAgain, timing);
  const why = reading ? reading.objection : "its BMC stopped responding while the machine was off";
  return why === null ? "proven" : failed(machine, why);
}

async function byOutlets(machine: string, outlets: OutletIds, step: Step, ports: Ports): Promise<Forced> {
  const performFirst: Step["act"] = (name, act) => actWhenDrained(name, act, step, ports);
  const cut = await cutMains(machine, step, ports, { performFirst }).catch((error: unknown) => {
    if (error instanceof TerminalError) return error;
    throw error;
  });
  if (!(cut instanceof TerminalError) && cut.result === "already") return "found-off";
  const shown = await proveOutlets(machine, outlets, cut, step, ports);
  return shown instanceof TerminalError ? shown : "proven";
}

const failed = (machine: string, why: string): TerminalError =>
  new TerminalError(`${machine} is back in service, but a recovery could not force it off: ${why}`, {
    hint: `Check that the BMC belongs to this machine, and that its account and firmware allow a forced power-off. Then: lightsout drill ${machine} --force-off`,
  });

/**
 * The journal of an interrupted drill. If the forced power-off was sent, the prefix is removed from its finished steps, so that the boot id
 * from just before that power-off counts as the last recorded one.
 */
export function withForcedBoot(entries: readonly Entry[], acts: readonly PastAct[]): readonly Entry[] {
  if (!acts.some(({ step, verb }) => step.startsWith(forcedPrefix) && verb !== "cordon")) return entries;
  return entries.map((entry) =>
    entry.is === "done" && entry.step.startsWith(forcedPrefix) ? { ...entry, step: entry.step.slice(forcedPrefix.length) } : entry,
  );
}
