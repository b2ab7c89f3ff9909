// What the guards and the controller of hypervisors need to know about their runs.
import type { Machine } from "#adapters/inventory/port.ts";
import { type ActIntent, hypervisorLost, type VmHost } from "#events";

/** Whether the function is the recovery of a hypervisor. A function that a site adds on the same event does not count. */
export const recoversHypervisor = ({ function: { on, own } }: Pick<ActIntent, "function">): boolean =>
  on === hypervisorLost && own !== "added";

/** The first step after a hypervisor has returned. */
export const hostIsBackStep = "wait until Proxmox can start guests";

/** The step that emits the power-on of a guest. */
export const guestStepOf = (machine: string): string => `start the guest ${machine}`;

/** Whether a machine has the name or the address of a VM's host. A loopback address is a tunnel, which may lead anywhere. */
export function looksLikeHostOf({ address, name }: Machine, vm: Machine, host: VmHost | undefined): boolean {
  return host?.name.toLowerCase() === name || (address !== undefined && !address.startsWith("127.") && address === vm.bmc?.address);
}
