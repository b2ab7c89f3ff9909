// Reads which guests a declared hypervisor carries, and whether any of them runs. Nothing here justifies a fence.
import { hypervisorOf, type Inventory, type Machine } from "#adapters/inventory/port.ts";
import type { HostList } from "#adapters/power/port.ts";
import { filterAsync, ifAnswered, type VmHost, withTimeout } from "#events";
import type { Ports } from "../define/define.ts";
import { looksLikeHostOf } from "../rules/hypervisor.ts";
import { isVm } from "../rules/ways.ts";
import { whatAnswersOn } from "./mains.ts";

/** Long enough to try another host of the cluster after a dead one. */
const listMs = 25_000;

/** A VM of the inventory, with the host on which it was last seen. */
interface Vm {
  readonly machine: Machine;
  readonly host: VmHost | undefined;
}

function readVms({ history, inventory }: Ports): Promise<Vm[]> {
  const machines = inventory.machines().filter(isVm);
  return Promise.all(machines.map(async (machine) => ({ machine, host: await history.lastHost(machine.name) })));
}

/** The sightings that mean this hypervisor. An undeclared lone host may have the same name, so a matching address comes first. */
function seenOn<Seen extends Vm>(name: string, sightings: readonly Seen[], inventory: Inventory): Seen[] {
  const { address } = inventory.machine(name);
  const named = sightings.filter(({ host, machine }) => host && hypervisorOf(inventory, machine, host.name)?.name === name);
  const atAddress = named.filter(({ host }) => address !== undefined && host?.address === address);
  return atAddress.length > 0 ? atAddress : named;
}

/** The machines that were last seen on the hypervisor. */
export const lastGuests = async (name: string, ports: Ports): Promise<Machine[]> =>
  seenOn(name, await readVms(ports), ports.inventory).map(({ machine }) => machine);

/** The list of a hypervisor's cluster, with its own entry. */
export interface Listing {
  readonly list: HostList;
  readonly own: HostList["hosts"][number];
}

/** Asks Proxmox now. `undefined` if no host that answers knows the hypervisor. */
export async function readListing(name: string, ports: Ports, signal: AbortSignal): Promise<Listing | undefined> {
  const vms = await readVms(ports);
  const guests = seenOn(name, vms, ports.inventory);
  // Only VMs have a login. Without a guest, any host may be in the hypervisor's cluster.
  const onePerHost = new Map((guests.length > 0 ? guests : vms).map(({ host, machine }) => [host?.id ?? machine.bmc?.address, machine]));
  const soon = withTimeout(signal, listMs);
  const entries = [...onePerHost.values()].map(async (machine) => {
    const list = await ifAnswered(async () => await ports.power.of(machine.name).hosts?.(soon), soon);
    return list?.hosts.map((own) => ({ machine, host: own.host, list, own })) ?? [];
  });
  return seenOn(name, (await Promise.all(entries)).flat(), ports.inventory)[0];
}

/** Whether the hypervisor passes its liveness check. Throws if the check cannot be run. */
export async function hostAnswers(name: string, { inventory, os }: Ports, signal: AbortSignal): Promise<boolean> {
  const { alive } = inventory.machine(name);
  return alive !== undefined && (await os.probe(alive, signal)).answered;
}

export interface GuestsSeen {
  /** The hypervisor passes its liveness check, or its cluster is in contact with it. */
  readonly isHostAlive: boolean;
  /** Its guests in the inventory. */
  readonly machines: readonly Machine[];
  /** The other guests that Proxmox lists, unless they are stopped. */
  readonly others: readonly string[];
  /** The guests of either kind that show life. */
  readonly living: readonly string[];
  /** Why there may be guests that Lightsout cannot see. */
  readonly blindSpot: string | undefined;
}

/** Reads the hypervisor and its guests now. */
export async function readGuests(name: string, ports: Ports, signal: AbortSignal): Promise<GuestsSeen> {
  const [answers, listing, remembered] = await Promise.all([
    hostAnswers(name, ports, signal),
    readListing(name, ports, signal),
    lastGuests(name, ports),
  ]);
  const listed = listing?.own.guests ?? [];
  const isOnline = listing?.own.hostState === "online";
  const placed = new Set(listing?.list.hosts.flatMap(({ guests }) => guests.map(({ machine }) => machine)));
  const machines = [
    ...listed.flatMap(({ machine }) => (machine === undefined ? [] : ports.inventory.machine(machine))),
    ...remembered.filter((machine) => !placed.has(machine.name)),
  ].toSorted((one, other) => one.name.localeCompare(other.name));
  const notStopped = listed.filter(({ state }) => state !== "stopped");
  // A dead host's guests stay listed as running. A stopped guest's Node stays Ready for a minute.
  const running = isOnline ? notStopped.map((guest) => guest.machine ?? guest.name) : readyAmong(machines, ports);
  const answering = await Promise.all(
    machines.map(async (guest) => ((await whatAnswersOn(guest.name, ports, signal)) ? [guest.name] : [])),
  );
  return {
    isHostAlive: answers || isOnline,
    machines,
    others: notStopped.flatMap((guest) => (guest.machine === undefined ? guest.name : [])),
    living: [...new Set([...running, ...answering.flat()])].toSorted(),
    blindSpot: blindSpotOf(listing),
  };
}

function blindSpotOf(listing: Listing | undefined): string | undefined {
  if (!listing) return "no Proxmox host that answers lists it. If Proxmox has another name for it, set its key node";
  if (listing.own.hostState !== "online") return "Proxmox does not list it as online";
  return listing.list.seesAllGuests ? undefined : "the Proxmox token lacks VM.Audit on /vms";
}

function readyAmong(machines: readonly Machine[], { cluster }: Ports): string[] {
  const seen = cluster.seen();
  const ready = new Set(seen?.reachable ? seen.nodes.flatMap((node) => (node.ready === "true" ? node.machine : [])) : []);
  return machines.flatMap(({ name }) => (ready.has(name) ? name : []));
}

/** The running VMs of a machine that seems to be their host, but lacks `role: hypervisor`. A machine with a Node is no Proxmox host. */
export async function guestsOfUndeclared(name: string, ports: Ports, signal: AbortSignal): Promise<string[]> {
  if (ports.cluster.seen()?.nodes.some(({ machine }) => machine === name)) return [];
  const guests = (await readVms(ports)).filter(({ host, machine }) => looksLikeHostOf(ports.inventory.machine(name), machine, host));
  const runs = async (vm: string): Promise<boolean> => (await ifAnswered(() => ports.power.of(vm).state(signal), signal))?.state === "on";
  return await filterAsync(
    guests.map(({ machine }) => machine.name),
    runs,
  );
}

/** Why Lightsout would stop with this hypervisor; `undefined` if it would not. */
export function whyOwnHost(host: Machine, guests: readonly Machine[]): string | undefined {
  const carrier = [host, ...guests].find(({ carriesLightsout }) => carriesLightsout);
  return carrier && `${carrier === host ? "it" : `its guest ${carrier.name}`} runs Lightsout or its event store`;
}
