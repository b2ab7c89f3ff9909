import type { NodeView } from "#adapters/cluster/port.ts";
import type { Machine } from "#adapters/inventory/port.ts";
import type { TalosService } from "#adapters/os/port.ts";
import { compareIdentity, DeviceError, messageOf, onDeviceFailure, withTimeout } from "#events";
import type { PublicTalos } from "../define/compat/public-ports.ts";
import type { PublicPorts } from "../define/define.ts";
import { otherAddresses } from "../rules/addresses.ts";
import { hasCrashed, hideArgumentValues, isStarted, memberFault, type TalosHealth, talosFault } from "../rules/talos-health.ts";

/** Talos does not respond to an etcd call while etcd is down. */
const etcdTimeoutMs = 10_000;

/** The services that must be running. Other services may finish or be skipped. */
const mustRun = ["containerd", "cri", "kubelet", "etcd"];
const upStates = ["Running", "Finished", "Skipped"];

const isUnwell = (service: TalosService): boolean =>
  hasCrashed(service) || service.healthy === false || (service.state !== "Running" && mustRun.includes(service.name));

/** A cluster may have Nodes with another operating system. */
export const runsOtherOs = (node: NodeView | undefined): boolean => Boolean(node?.osImage && !node.osImage.startsWith("Talos"));

/** Reads the stage, the services, the errors of an unfinished boot, and a control plane's etcd member. Throws if the stage is unreadable. */
export async function readTalosHealth(talos: PublicTalos, role: Machine["role"], signal: AbortSignal | undefined): Promise<TalosHealth> {
  const status = await talos.status(signal);
  const isBooting = status.stage === "booting";
  const expectsEtcd = role === "control-plane" && isStarted({ status });
  const [listed, bootErrors, etcdFault] = await Promise.all([
    talos.services?.(signal).catch(onDeviceFailure(null)),
    isBooting ? talos.bootErrors?.(signal).catch(onDeviceFailure(null)) : undefined,
    expectsEtcd ? talos.etcd.status(withTimeout(signal, etcdTimeoutMs)).then(memberFault, () => "etcd does not answer") : undefined,
  ]);
  const all = (listed ?? []).map(withoutArgumentValues);
  const pending = all.filter((service) => isBooting && !isUnwell(service) && !upStates.includes(service.state));
  return {
    status,
    services: all.filter(isUnwell),
    ...(pending.length > 0 && { pending }),
    ...(bootErrors?.length && { bootErrors }),
    ...(etcdFault !== undefined && { etcdFault }),
    ...((listed === null || bootErrors === null) && { isPartial: true }),
  };
}

const withoutArgumentValues = (service: TalosService): TalosService =>
  service.message === undefined ? service : { ...service, message: hideArgumentValues(service.message) };

/** Reads the health at any address of the machine. DHCP may have given it a new one, and its old address to another machine. */
export async function readAnywhere(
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

/** Whether nothing answers on the Talos port, at any address of the machine. */
export async function isTalosSilent(
  machine: Machine,
  node: NodeView | undefined,
  all: PublicPorts["talos"],
  signal?: AbortSignal,
): Promise<boolean> {
  const addresses = [undefined, ...(otherAddresses(machine, node) ?? [])];
  const found = await Promise.all(addresses.map((address) => all.of(machine.name, address).presence(signal)));
  return found.every(({ is }) => is === "silent");
}

/** Whether Talos is back after a restart, and what was seen. */
export type TalosVerdict = { readonly isBack: boolean; readonly seen: string };

/** Judges whether Talos has reached the stage `running` and, on a control plane, has a healthy etcd member. */
export async function judgeTalos(
  name: string,
  { cluster, inventory, talos }: Pick<PublicPorts, "inventory" | "cluster" | "talos">,
  signal: AbortSignal,
): Promise<TalosVerdict> {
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
