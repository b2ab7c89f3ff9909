// A hypervisor's drill verifies that its BMC or outlets switch the Proxmox node that the inventory names, and no other.
import { listed, RefusedError, type Step, TerminalError } from "#events";
import type { Ports } from "../../../shared/define/define.ts";
import { type Listing, readListing } from "../../../shared/probes/guests.ts";

const onlineIn = ({ list }: Listing): string[] => list.hosts.flatMap(({ host, hostState }) => (hostState === "online" ? host.name : []));

/** The nodes that are online in a hypervisor's cluster; `undefined` for other machines. Refuses a hypervisor that is not among them. */
export async function noteOnlineHosts(machine: string, step: Step, ports: Ports): Promise<readonly string[] | undefined> {
  const { hypervisor } = ports.inventory.machine(machine);
  if (!hypervisor) return undefined;
  return await step.read("note which Proxmox nodes are online", async (signal) => {
    const listing = await readListing(machine, ports, signal);
    if (listing?.own.hostState === "online") return onlineIn(listing);
    throw new RefusedError(`Proxmox lists no online node named ${hypervisor.node}`, {
      hint: `Set the key node of ${machine} to its name in Proxmox, and check the access to its VMs: lightsout doctor`,
    });
  });
}

/** Call this while the hypervisor is off. The failure is returned instead of thrown, so that the machine is powered on first. */
export async function contradictedLink(
  machine: string,
  before: readonly string[],
  step: Step,
  ports: Ports,
): Promise<TerminalError | undefined> {
  // Corosync needs some seconds to notice a lost node.
  await step.sleep("let Proxmox notice", "30s");
  const look = async (signal: AbortSignal): Promise<string | null> => {
    // A lone host takes its API with it.
    const listing = await readListing(machine, ports, signal);
    if (!listing) return null;
    const { name } = listing.own.host;
    const online = onlineIn(listing);
    if (online.includes(name)) return `still listed ${name} as online`;
    const others = before.filter((other) => other !== name && !online.includes(other));
    return others.length === 0 ? null : `also lost ${listed(others)}`;
  };
  const fault = await step.read("see which nodes Proxmox has lost", look, { planned: null });
  if (fault === null) return undefined;
  return new TerminalError(`While ${machine} was off, Proxmox ${fault}`, {
    hint: `Check that its keys node, bmc and mains all mean the same host. Then: lightsout drill ${machine}`,
  });
}
