import { present } from "#events";
import { numeric } from "../fields.ts";
import type { Guest, HostList, VmPlacement } from "../port.ts";
import { type FreshList, findVm, type VmAccess } from "./nodes.ts";
import type { ListedGuest } from "./resources.ts";

export function placementIn(list: FreshList, vm: VmAccess): VmPlacement {
  const { ha, lock, node } = findVm(vm, list);
  const hostState = list.nodes.get(node) ?? "unknown";
  return { host: vm.addresses.hostOf(node, list), hostState, ...present({ isQuorate: list.isQuorate, lock, ha }) };
}

export async function readHosts(list: FreshList, vm: VmAccess, signal: AbortSignal | undefined): Promise<HostList> {
  const { addresses } = vm;
  const permissions = await addresses.api(list.address, "lists").get("/access/permissions?path=/vms", signal);
  const guestOf = ({ name, state, vmid }: ListedGuest): Guest => ({
    vmid,
    name,
    state: state === "running" || state === "stopped" ? state : "unknown",
    ...present({ machine: vmid === vm.vmid ? vm.machine : addresses.machineOf(vmid) }),
  });
  const byNode = Map.groupBy(list.guests.values(), ({ node }) => node);
  const hosts = [...list.nodes].map(([node, hostState]) => ({
    host: addresses.hostOf(node, list),
    hostState,
    guests: (byNode.get(node) ?? []).map(guestOf),
  }));
  // The value says whether the privilege propagates to each guest.
  return { hosts, seesAllGuests: numeric(permissions, "/vms", "VM.Audit") === 1, ...present({ isQuorate: list.isQuorate }) };
}
