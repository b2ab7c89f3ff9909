import { type Duration, explain, type Step, TerminalError } from "#events";
import type { Ports } from "../define.ts";
import type { PowerCutPorts } from "./mains.ts";
import { mustBeOff } from "./off.ts";
import { outageAttempts } from "./steps.ts";

/** How long a machine stays off after its power was cut while the cluster does not answer. */
export const patience: Duration = "5m";

/** Taints a machine that is proven off, and waits for a limited time until its pods and volumes are gone. */
export async function releaseStorage(machine: string, step: Step, ports: PowerCutPorts): Promise<void> {
  const { result } = await step.act("taint it out of service", outOfService(machine, ports));
  if (result === "left-undone") return;
  const gone = await step.until("its pods and volumes are gone", (signal) => detached(machine, ports, signal), {
    every: "2s",
    within: "6m",
    countsOutages: true,
  });
  if (gone === "reads on") await takeTaintBack(machine, step, ports);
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
    ports.cluster.taintOutOfService(machine, permit, () => mustBeOff(machine, ports, permit.signal)),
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
  const pods = await ports.cluster.pods(machine, signal);
  const holding = pods.filter((pod) => !pod.mirror && !pod.daemonSet && !pod.toleratesOutOfService);
  const volumes = await ports.cluster.attachments(machine, signal);
  return holding.length === 0 && volumes.length === 0 ? "gone" : undefined;
}
