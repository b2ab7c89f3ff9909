import type { NodeView } from "#adapters/cluster/port.ts";
import type { Machine } from "#adapters/inventory/port.ts";
import { compareIdentity, DeviceError, explain, messageOf, type Step, TerminalError, withTimeout } from "#events";
import type { PublicPorts } from "../define.ts";
import { bootTimeout } from "../probes/lost.ts";
import { readTalosHealth, runsOtherOs } from "../probes/talos-health.ts";
import { otherAddresses } from "../rules/addresses.ts";
import { misconfigurationOf, type TalosHealth, talosFault } from "../rules/talos-health.ts";

/** A site's own function has the Talos port only if it lists it in `uses`. */
export type TalosHealthPorts = Pick<PublicPorts, "inventory" | "cluster"> & Partial<Pick<PublicPorts, "talos">>;

type Verdict = { readonly isBack: boolean; readonly seen: string };

/** Less than the time limit of a step. */
const lastReadMs = 20_000;

export const hasTalosAccess = (ports: TalosHealthPorts): ports is Required<TalosHealthPorts> =>
  ports.talos !== undefined && !ports.talos.absent;

/** DHCP may have given the machine a new address, and its old address to another machine. */
async function readAnywhere(
  machine: Machine,
  node: NodeView | undefined,
  all: PublicPorts["talos"],
  signal: AbortSignal,
): Promise<TalosHealth> {
  const others = otherAddresses(machine, node) ?? [];
  const readAt = async (address: string | undefined): Promise<TalosHealth> => {
    const talos = all.of(machine.name, address);
    const differs = others.length > 0 ? compareIdentity(machine, await talos.system(signal)).differs : undefined;
    if (differs !== undefined) throw new Error(`the machine that answers has ${differs}`);
    return await readTalosHealth(talos, machine.role, signal);
  };
  return await Promise.any([undefined, ...others].map(readAt)).catch(({ errors }: AggregateError) => Promise.reject(errors[0]));
}

async function judge(name: string, { cluster, inventory, talos }: Required<TalosHealthPorts>, signal: AbortSignal): Promise<Verdict> {
  // This throws while etcd has no quorum. That pauses the wait, so a control plane does not fail because others are down.
  const node = await cluster.node(name, signal);
  if (runsOtherOs(node)) return { isBack: true, seen: `not checked: the Node runs ${node?.osImage}` };
  const machine = inventory.machine(name);
  try {
    const fault = talosFault(await readAnywhere(machine, node, talos, signal));
    if (fault !== undefined) return { isBack: false, seen: fault };
    return { isBack: true, seen: machine.role === "control-plane" ? "running, with a healthy etcd member" : "running" };
  } catch (error) {
    // An expired talosconfig says nothing about the machine, and must not keep every recovered machine cordoned.
    if (error instanceof DeviceError && error.code === "LO_TALOS_AUTH") return { isBack: true, seen: `not checked: ${messageOf(error)}` };
    return { isBack: false, seen: `Talos cannot be read: ${messageOf(error)}` };
  }
}

/**
 * Waits until Talos has reached the stage `running` and, on a control plane, its etcd member is healthy. Call it when the Node is Ready and
 * has no out-of-service taint, because an extension may wait for the pod of a DaemonSet.
 *
 * @param name the name of the step, for a run that waits twice
 */
export async function requireTalosRunning(machine: string, step: Step, ports: TalosHealthPorts, name = "Talos is running"): Promise<void> {
  if (!hasTalosAccess(ports)) return;
  const isRunning = async (signal: AbortSignal): Promise<string> => {
    const { isBack, seen } = await judge(machine, ports, signal);
    // Lists show the error as what the run waits for.
    if (!isBack) throw new Error(seen);
    return seen;
  };
  if (await step.until(name, isRunning, { every: "2s", within: bootTimeout(machine, ports), planned: "running" })) return;
  const unread = (error: unknown): Verdict => ({ isBack: false, seen: explain(error) });
  const last = await step.read(`${name}: why not`, (signal) => judge(machine, ports, withTimeout(signal, lastReadMs)).catch(unread));
  if (last.isBack) return;
  step.endsAs("check-failed");
  throw new TerminalError(`${machine} has a Ready Node, but ${last.seen}`, { hint: `lightsout why ${machine}` });
}

/** For a machine that has not returned in time: ends the run if its configuration is the cause, so that no stronger restart follows. */
export async function failIfMisconfigured(machine: string, step: Step, ports: TalosHealthPorts): Promise<void> {
  if (!hasTalosAccess(ports)) return;
  const read = (signal: AbortSignal): Promise<string | null> =>
    readAnywhere(ports.inventory.machine(machine), undefined, ports.talos, withTimeout(signal, lastReadMs)).then(
      (health) => misconfigurationOf(health)?.error ?? null,
      () => null,
    );
  const error = await step.read("check for a configuration error", read);
  if (error === null) return;
  step.endsAs("check-failed");
  throw new TerminalError(`${machine} cannot boot with its configuration: ${error}`, { hint: `lightsout why ${machine}` });
}
