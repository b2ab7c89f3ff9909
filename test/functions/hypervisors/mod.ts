// Turns machines of a fake world into VMs on Proxmox hosts. Lightsout reaches them with its real driver, in fake time.
import { type Clock, memoize, type Permit } from "#events";
import type { Ports } from "#functions/shared/define/define.ts";
import { createFakeWorld, type FakeMachine, type FakeWorld, type FakeWorldOptions } from "#functions/testing/mod.ts";
import { createProxmoxApi } from "#test/lab/proxmox-api.ts";
import { createCluster, hasQuorum, type ProxmoxCluster } from "#test/lab/proxmox-cluster.ts";
import { createVm } from "#test/lab/proxmox-vm.ts";
import { runDaemons } from "./daemons.ts";
import { type FakeGuest, type FakeVm, guestOf } from "./guest.ts";
import { tieGuestsTo } from "./host.ts";
import { addressOf, type Layout, tokenId, vmBmc, vmsOf } from "./layout.ts";
import { createTransport, type Endpoints } from "./network.ts";
import { notingPermits, openDriver, tokenSecret } from "./powers.ts";

export { hostKeys, type Layout, vmBmc } from "./layout.ts";

export interface Hypervisors extends Pick<ProxmoxCluster<FakeGuest>, "nodes" | "others" | "rights" | "vms"> {
  /** The host's machine, which is the world's own if it is declared. Its guests hang, stop and lose their network with it. */
  host(name: string): FakeMachine;
  /** `undefined` for a machine that is no VM. */
  vm(machine: string): FakeVm | undefined;
  guestsOf(host: string): readonly FakeVm[];
  /** The host of a VM, if that host is silent. */
  silentHostOf(machine: string): string | undefined;
  /** Whether the VM's own host, or the one at its `bmc.address`, is silent or has left the cluster. */
  hasBrokenRoute(machine: string): boolean;
  /** Migrates a VM, and returns whether it has arrived. If its old host dies meanwhile, the VM stays locked. */
  migrate(machine: string, to: string, ms?: number): Promise<boolean>;
  /** Cuts only the host's cluster network: its API and its guests still answer. */
  split(host: string, isSplit?: boolean): void;
  /** The answered requests, as `host METHOD /path`. */
  readonly requests: string[];
  /** The same ports, with the real driver for the VMs. Call this for each process. */
  portsOf<Given extends Pick<Ports, "power">>(ports: Given, clock: Clock): Given;
}

const undeclaredBootMs = 120_000;
/** From the move of a VM's configuration until its new host removes the lock (qemu-server, PVE/QemuMigrate.pm). */
const unlockMs = 2000;

/**
 * The hosts run until `clock` is killed.
 * @param onReached is called for each act on a VM, before it takes effect
 */
export function createHypervisors(world: FakeWorld, clock: Clock, layout: Layout, onReached?: FakeWorldOptions["onReached"]): Hypervisors {
  const names = Object.keys(layout.hosts);
  const vms = vmsOf(layout).map(({ name, node, vmid }) => createVm(vmid, guestOf(world.machine(name)), node));
  for (const one of vms) {
    if (layout.onboot) one.config.onboot = "1";
    if (layout.ha?.includes(one.host.name)) one.ha = "started";
  }
  const cluster = createCluster(names, vms);
  if (layout.sysAudit !== false) cluster.rights.add("Sys.Audit");
  const vm: Hypervisors["vm"] = (machine) => vms.find(({ host }) => host.name === machine);
  const guestsOf: Hypervisors["guestsOf"] = (name) => vms.filter(({ node }) => node === name);

  const boxOf = (name: string): FakeMachine => {
    if (world.ports.inventory.has(name)) return world.machine(name);
    const box = createFakeWorld(clock, { machines: [{ name, hypervisor: { node: name } }] }).machine(name);
    box.host.bootMs = undeclaredBootMs;
    return box;
  };
  const hosts = new Map(names.map((name) => [name, tieGuestsTo(boxOf(name), () => guestsOf(name))]));
  const host: Hypervisors["host"] = (name) => hosts.get(name)?.box;
  const works = (name: string): boolean => host(name).up() && !hosts.get(name).isSplit && hasQuorum(cluster, name);
  if (hosts.size > 0) void runDaemons(cluster, [...hosts.values()], clock);

  const migrate: Hypervisors["migrate"] = async (machine, to, ms = 30_000) => {
    const moving = vm(machine);
    const from = moving.node;
    if (moving.lock || from === to || !works(from) || !works(to)) return false;
    const kernel = host(from).kernel();
    moving.lock = "migrate";
    await clock.sleep(ms);
    if (!works(from) || host(from).kernel() !== kernel) return false;
    if (works(to)) moving.node = to;
    await clock.sleep(unlockMs);
    if (works(moving.node)) moving.lock = undefined;
    return moving.node === to;
  };

  const api = createProxmoxApi(cluster, { user: tokenId, password: tokenSecret });
  const nodeAt = (address: string): string => names.find((name) => addressOf(layout, name) === address);
  const requests: string[] = [];
  const endpointsOf = (permits: ReadonlyMap<string, Permit>): Endpoints => ({
    nodeAt,
    isUp: (node) => host(node).up(),
    isDropped: (vmid) => vms.find((one) => one.vmid === vmid)?.host.box.bmc.silent ?? false,
    answer(request, at, machine) {
      requests.push(`${at} ${request.method} ${request.url.pathname}${request.url.search}`);
      if (request.method !== "GET") {
        const { run, verb } = permits.get(machine);
        onReached?.({ machine, run, verb });
        world.machine(machine).take(verb, run);
      }
      return api(request, at);
    },
  });

  return {
    ...cluster,
    host,
    vm,
    guestsOf,
    migrate,
    requests,
    silentHostOf: (machine) => names.find((name) => name === vm(machine)?.node && !host(name).up()),
    hasBrokenRoute(machine) {
      const route = vm(machine) ? [nodeAt(vmBmc(layout, machine).address), vm(machine).node] : [];
      return route.some((name) => cluster.down.has(name));
    },
    split(name, isSplit = true) {
      hosts.get(name).isSplit = isSplit;
    },
    portsOf(ports, ownClock) {
      if (vms.length === 0) return ports;
      const permits = new Map<string, Permit>();
      const driver = openDriver(layout, vms, createTransport(endpointsOf(permits), ownClock), ownClock);
      const actingOn = memoize((name: string) => notingPermits(driver.of(name), permits));
      const of: Ports["power"]["of"] = (name, why) => {
        if (!vm(name)) return ports.power.of(name, why);
        return why === "to-show" ? driver.of(name, why) : actingOn(name);
      };
      return { ...ports, power: { ...ports.power, of } };
    },
  };
}
