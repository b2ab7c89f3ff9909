import { hypervisorsIn, type Inventory, type Machine } from "#adapters/inventory/port.ts";
import { listed, type VmHost } from "#events";
import { looksLikeHostOf } from "#functions/shared/rules/hypervisor.ts";
import { isVm } from "#functions/shared/rules/ways.ts";
import { type DoctorFinding, warning } from "./check.ts";

/**
 * Returns a check for a Proxmox host that is declared without its role, or under a name that Proxmox does not use.
 *
 * @param hosts the hosts of the VMs that were read
 */
export function createHostCheck(inventory: Inventory, hosts: ReadonlyMap<string, VmHost>): (machine: Machine) => DoctorFinding[] {
  const vms = inventory.machines().filter(isVm);
  const seen = new Set([...hosts.values()].map(({ name }) => name.toLowerCase()));
  const undeclared = seen.difference(new Set(hypervisorsIn(inventory).map(({ hypervisor }) => hypervisor?.node)));
  return (machine) => {
    if (isVm(machine)) return [];
    if (machine.hypervisor) {
      const { node } = machine.hypervisor;
      if (seen.has(node) || undeclared.size === 0) return [];
      const found = `no VM was found on a Proxmox node named ${node}, but there are VMs on ${listed([...undeclared])}`;
      return [warning("guests", found, "If Proxmox has another name for this host, set node to that name")];
    }
    const guests = vms.filter((vm) => looksLikeHostOf(machine, vm, hosts.get(vm.name))).map(({ name }) => name);
    const found = `it has the name or address of the Proxmox host of ${listed(guests)}, but is declared as a Node`;
    return guests.length > 0 ? [warning("role", found, "Set role: hypervisor")] : [];
  };
}
