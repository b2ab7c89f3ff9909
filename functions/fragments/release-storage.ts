import type { PodRemoval } from "#adapters/cluster/port.ts";
import { type Duration, explain, type Step, TerminalError, withTimeout } from "#events";
import type { Ports } from "../define.ts";
import { isMovedByTaint, notYetEvicted } from "../probes/evicted.ts";
import type { PowerCutPorts } from "./mains.ts";
import { mustBeOff, mustBeOffAndUnreported } from "./off.ts";
import { outageAttempts } from "./steps.ts";

/** How long a machine stays off after its power was cut while the cluster does not answer. */
export const patience: Duration = "5m";

/** Taints a machine that is proven off, removes its pods, and waits for a limited time until its volumes are detached. */
export async function releaseStorage(machine: string, step: Step, ports: PowerCutPorts): Promise<void> {
  const { result } = await step.act("taint it out of service", outOfService(machine, ports));
  if (result === "left-undone") return;
  await removePods(machine, step, ports);
  const gone = await step.until("its pods and volumes are gone", (signal) => detached(machine, ports, signal), {
    every: "2s",
    within: "6m",
    countsOutages: true,
  });
  if (gone === "reads on") await takeTaintBack(machine, step, ports);
}

/** Less than the time limit of a step. */
const removalMs = 20_000;

/** Removes the pods that the taint has marked for deletion. This only saves time: after a failure, pod GC removes them. */
async function removePods(machine: string, step: Step, ports: PowerCutPorts): Promise<void> {
  const { cluster, os, power } = ports;
  const areMarked = async (signal: AbortSignal): Promise<"reads on" | "terminating" | "none left" | undefined> => {
    if ((await power.of(machine).state(signal)).state === "on") return "reads on";
    const pods = await cluster.pods(machine, signal);
    if (pods.some((pod) => isMovedByTaint(pod) && !pod.deleting)) return undefined;
    return pods.some((pod) => pod.deleting) ? "terminating" : "none left";
  };
  const found = await step.until("its pods are terminating", areMarked, {
    every: "1s",
    within: "20s",
    countsOutages: true,
    expectsTimeout: true,
    planned: "terminating",
  });
  // The next wait handles a machine that is on. A site's own run from an earlier release may have switched it on itself.
  if (found === "reads on" || found === "none left") return;

  const remove = async (stepSignal: AbortSignal): Promise<PodRemoval | { skipped: string; isAlive: boolean } | undefined> => {
    const signal = withTimeout(stepSignal, removalMs);
    try {
      return await cluster.removeTerminatingPods?.(machine, () => mustBeOff(machine, ports, signal), signal);
    } catch (error) {
      const signs = await os.signsOfLife(machine, stepSignal).catch(() => []);
      return { skipped: explain(error), isAlive: signs.some(({ answered }) => answered) };
    }
  };
  const removal = await step.run("remove its terminating pods", remove, { timeout: "2m" });
  if (removal && "isAlive" in removal && removal.isAlive) await takeTaintBack(machine, step, ports);
}

/**
 * The machine is on although it should stay off. The taint detaches storage from a running machine, so it is removed, however long the API
 * takes.
 */
async function takeTaintBack(machine: string, step: Step, ports: PowerCutPorts): Promise<never> {
  const { node } = ports.inventory.machine(machine);
  const what = `${machine} is on although it should stay off: somebody else is switching its power`;
  try {
    await step.run("take the taint back at once", (signal) => ports.cluster.untaintOutOfService(machine, signal), {
      clears: "out-of-service-taint",
      attempts: outageAttempts,
    });
  } catch (error) {
    const hint = `Its storage is being detached while it runs. Remove the taint: kubectl taint node ${node} node.kubernetes.io/out-of-service-`;
    throw new TerminalError(`${what}, and its taint cannot be removed: ${explain(error)}`, { hint, cause: error });
  }
  throw new TerminalError(`${what}. The taint was removed`, {
    hint: `Find out who is working on ${machine}, then \`lightsout release ${machine}\``,
  });
}

/** Sets the out-of-service taint as an act: guards are asked, and the machine must still read Off immediately before the write. */
const outOfService = (machine: string, ports: PowerCutPorts) => ({
  machine,
  verb: "taint-out-of-service" as const,
  observe: async (signal: AbortSignal) => {
    const node = await ports.cluster.node(machine, signal);
    return node?.outOfService
      ? { is: "done" as const, seen: "tainted" }
      : { is: node ? ("not-done" as const) : ("done" as const), seen: node ? "not tainted" : "no Node, so it holds no storage" };
  },
  perform: (permit: Parameters<Ports["cluster"]["taintOutOfService"]>[1]) =>
    ports.cluster.taintOutOfService(machine, permit, () => mustBeOffAndUnreported(machine, ports, permit.signal)),
  settle: "30s" as const,
  patient: true,
  within: patience,
  undo: `kubectl taint node ${ports.inventory.machine(machine).node} node.kubernetes.io/out-of-service-`,
  leaves: {
    kind: "out-of-service-taint" as const,
    machine,
    undo: `kubectl taint node ${ports.inventory.machine(machine).node} node.kubernetes.io/out-of-service-`,
  },
});

/** Whether the machine's pods and volumes are gone, or the machine reads On. `undefined`: not yet. */
async function detached(machine: string, ports: PowerCutPorts, signal: AbortSignal): Promise<"gone" | "reads on" | undefined> {
  if ((await ports.power.of(machine).state(signal)).state === "on") return "reads on";
  return (await notYetEvicted(machine, ports, signal)).length === 0 ? "gone" : undefined;
}
