import type { PodRemoval } from "#adapters/cluster/port.ts";
import { type Duration, explain, ignoreDeviceFailure, onDeviceFailure, type Permit, type Step, TerminalError, withTimeout } from "#events";
import { lostPodsMs, readLostPods } from "../fleet/displaced.ts";
import { isMovedByTaint, notYetEvicted } from "../probes/evicted.ts";
import { type Released, releasedStep } from "../rules/journals.ts";
import type { PowerCutPorts } from "./mains.ts";
import { mustBeOff, mustBeOffAndUnreported } from "./off.ts";
import { actUnder, type PremiseOption } from "./premise.ts";
import { clusterWriteTimes, type FailIf, outageAttempts, untilOrFail } from "./steps.ts";

/** How long a machine that was forced off is kept off while the run waits for an unreachable cluster. */
export const patience: Duration = "5m";

/** The timeout for optional requests, which must not keep the machine off for long. */
const requestsMs = 20_000;

/** The machine was powered on while it was tainted, and the taint is removed. Only its boot id can show whether it was really off. */
export class StartedWhileFencedError extends TerminalError {}

interface Conditions extends PremiseOption {
  /** Is checked while the run waits for the pods and volumes. */
  readonly failIf?: FailIf | undefined;
}

/**
 * Taints a machine that is proven off, removes its pods, and waits for a limited time until Kubernetes detaches its volumes. Returns false
 * if the taint was never sent.
 */
export async function releaseStorage(machine: string, step: Step, ports: PowerCutPorts, conditions: Conditions = {}): Promise<boolean> {
  const { failIf, premise } = conditions;
  const { cluster, restrictions } = ports;
  // Check before the taint, which removes the pods and attachments that show the use of Ceph. Failures are ignored, because an unreachable
  // cluster must not keep the machine off.
  const usesCeph = await step.read(
    "check for Ceph fencing",
    async (signal) => (await cluster.isFencedByCeph?.(machine, withTimeout(signal, requestsMs)).catch(onDeviceFailure(false))) ?? false,
  );
  const noteBlocklisted = (name: string): Promise<void> =>
    step.run(name, () => restrictions.fences?.noteBlocklisted(machine), { attempts: outageAttempts });
  const {
    code,
    failure,
    isUnconfirmed = false,
    result,
  } = await actUnder(premise, step, "taint it out of service", outOfService(machine, ports));
  if (code === "not-needed") return false;
  if (failure !== undefined) await reportFailedTaint(machine, failure, step, ports);
  if (result === "left-undone") return failure !== undefined || isUnconfirmed;
  if (usesCeph) await noteBlocklisted("note Ceph's blocklist");
  await removePods(machine, failIf, step, ports);
  const gone = await untilOrFail(failIf, step, releasedStep, (signal) => detached(machine, usesCeph, ports, signal), {
    every: "2s",
    within: "6m",
    countsOutages: true,
  });
  if (gone === "reads on") await takeTaintBack(machine, step, ports);
  // Each detach restarts the cool-down of Ceph's blocklist, so record the time again. The earlier record is for a run that takes the
  // machine over before this point.
  if (usesCeph) await noteBlocklisted("note Ceph's blocklist after the detach");
  return true;
}

async function reportFailedTaint(machine: string, why: string, step: Step, { cluster, restrictions }: PowerCutPorts): Promise<void> {
  const report = async (signal: AbortSignal): Promise<void> => {
    await restrictions.fences?.setFailedTaint({ machine, run: step.self.run, why });
    const message = `its volumes were not freed, because the out-of-service taint failed: ${why}`;
    await cluster
      .report(machine, { type: "Warning", reason: "LightsoutTaintFailed", message }, withTimeout(signal, requestsMs))
      .catch(ignoreDeviceFailure);
  };
  await step.run("report that its volumes were not freed", report, { attempts: outageAttempts });
}

/** Removes the pods that the taint has marked for deletion. This only saves time: after a failure, pod GC removes them. */
async function removePods(machine: string, failIf: FailIf | undefined, step: Step, ports: PowerCutPorts): Promise<void> {
  const { cluster, os, power } = ports;
  const areMarked = async (signal: AbortSignal): Promise<"reads on" | "terminating" | "none left" | undefined> => {
    if ((await power.of(machine).state(signal)).state === "on") return "reads on";
    const pods = await cluster.pods(machine, signal);
    if (pods.some((pod) => isMovedByTaint(pod) && !pod.deleting)) return undefined;
    return pods.some((pod) => pod.deleting) ? "terminating" : "none left";
  };
  const found = await untilOrFail(failIf, step, "its pods are terminating", areMarked, {
    every: "1s",
    within: "20s",
    countsOutages: true,
    expectsTimeout: true,
    planned: "terminating",
  });
  // The next wait in `releaseStorage` handles a machine that is on. A run of a site's own function that began under an earlier release may
  // have powered the machine on itself.
  if (found === "reads on" || found === "none left") return;

  const remove = async (signal: AbortSignal): Promise<PodRemoval | { skipped: string; isAlive: boolean } | undefined> => {
    try {
      return await cluster.removeTerminatingPods?.(machine, () => mustBeOff(machine, ports, signal), signal);
    } catch (error) {
      const signs = await os.signsOfLife(machine, signal).catch(onDeviceFailure([]));
      return { skipped: explain(error), isAlive: signs.some(({ answered }) => answered) };
    }
  };
  const removal = await step.run("remove its terminating pods", remove);
  if (removal && "isAlive" in removal && removal.isAlive) await takeTaintBack(machine, step, ports);
}

/**
 * The machine is on although it should stay off. The taint detaches storage from a running machine, so it is removed, however long the API
 * takes.
 */
async function takeTaintBack(machine: string, step: Step, ports: PowerCutPorts): Promise<never> {
  const { node } = ports.inventory.machine(machine);
  const what = `${machine} is on although it should stay off: somebody else is controlling its power`;
  try {
    await step.run("take the taint back at once", (signal) => ports.cluster.untaintOutOfService(machine, signal), {
      clears: "out-of-service-taint",
      attempts: outageAttempts,
    });
  } catch (error) {
    const hint = `Its storage is being detached while it runs. Remove the taint: kubectl taint node ${node} node.kubernetes.io/out-of-service-`;
    throw new TerminalError(`${what}, and its taint cannot be removed: ${explain(error)}`, { hint, cause: error });
  }
  throw new StartedWhileFencedError(`${what}. The taint was removed`, {
    hint: `Find out who is working on ${machine}, then \`lightsout release ${machine}\``,
  });
}

/** Sets the out-of-service taint as an action, so the guards are checked. The machine must still read Off immediately before the write. */
const outOfService = (machine: string, ports: PowerCutPorts) => ({
  machine,
  verb: "taint-out-of-service" as const,
  observe: async (signal: AbortSignal) => {
    const node = await ports.cluster.node(machine, signal);
    return node?.outOfService
      ? { is: "done" as const, seen: "tainted" }
      : { is: node ? ("not-done" as const) : ("done" as const), seen: node ? "not tainted" : "no Node, so it holds no storage" };
  },
  async perform(permit: Permit): Promise<string> {
    const [node, { replicas }] = await Promise.all([
      ports.cluster.node(machine, permit.signal),
      readLostPods(machine, ports.cluster, withTimeout(permit.signal, lostPodsMs)),
    ]);
    const answer = await ports.cluster.taintOutOfService(machine, permit, async () => {
      await mustBeOffAndUnreported(machine, ports, permit.signal);
      if (node?.bootID) await ports.restrictions?.fences?.noteFenced?.(machine, { run: permit.run, bootId: node.bootID });
    });
    // If this fails, the old report only stays until it expires.
    await ports.restrictions?.fences?.setFailedTaint(undefined).catch(() => undefined);
    // The taint is set, so a failure of the store must not fail the action. That failure is reported separately.
    if (node) await ports.restrictions?.fences?.noteDisplaced?.({ machine, node, replicas }).catch(() => undefined);
    return answer;
  },
  ...clusterWriteTimes,
  patient: true,
  mayFail: true,
  within: patience,
  undo: `kubectl taint node ${ports.inventory.machine(machine).node} node.kubernetes.io/out-of-service-`,
  leaves: {
    kind: "out-of-service-taint" as const,
    machine,
    undo: `kubectl taint node ${ports.inventory.machine(machine).node} node.kubernetes.io/out-of-service-`,
  },
});

/** Whether the machine's pods and volumes are gone, or the machine reads On. `undefined`: not yet. */
async function detached(machine: string, usesCeph: boolean, ports: PowerCutPorts, signal: AbortSignal): Promise<Released | undefined> {
  if ((await ports.power.of(machine).state(signal)).state === "on") return "reads on";
  // A detach that has begun finishes without the taint, and may need a pod that only this machine can run. But ceph-csi reads the taint.
  return (await notYetEvicted(machine, ports, signal, { exceptDetaching: !usesCeph })).length === 0 ? "gone" : undefined;
}
