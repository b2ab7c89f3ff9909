import type { Resolver } from "#adapters/dns/port.ts";
import type { Inventory } from "#adapters/inventory/port.ts";
import type { MachineConfigs } from "#adapters/machineconfig/port.ts";
import { isCutByOutlets } from "../rules/mains.ts";
import { type ClusterAddresses, type Dependency, type Endpoint, findDependencies } from "./rules/find.ts";

/** What Lightsout connects to, and how the names are resolved. */
export interface DependencySources {
  readonly endpoints: readonly Endpoint[];
  readonly resolver: Resolver;
  readonly inventory: Inventory;
  readonly configs: Pick<MachineConfigs, "virtualAddresses">;
}

/** The host names and addresses that a recovery or a notification needs. Those of single machines come last. */
export function hostsOf({ endpoints, inventory }: Pick<DependencySources, "endpoints" | "inventory">): string[] {
  const ofMachines = inventory.machines().flatMap(({ address }) => address ?? []);
  return [...new Set([...endpoints.map(({ host }) => host), ...ofMachines])];
}

/** Compares the last known addresses of the endpoints and of this host's DNS servers with those of the cluster. */
export async function surveyDependencies(
  { configs, endpoints, inventory, resolver }: DependencySources,
  seen: Pick<ClusterAddresses, "nodes" | "services">,
): Promise<Dependency[]> {
  const resolvers = (await resolver.servers()).map((host): Endpoint => ({ role: "resolver", host }));
  const machines = inventory.machines().map(({ address, name }) => ({ name, addresses: address ? resolver.known(address) : [] }));
  const controlPlane = inventory.machines().find(({ role }) => role === "control-plane");
  const virtual = (controlPlane && (await configs.virtualAddresses(controlPlane.name))) ?? [];
  return findDependencies([...endpoints, ...resolvers], { ...seen, machines, virtual }, resolver.known);
}

/** The machines whose usual power method depends on a server that they may run. For a machine with a BMC, outlets are only a fallback. */
export const exposedBy = ({ role, selfSwitched }: Dependency, inventory: Inventory): string[] =>
  selfSwitched.filter((machine) => (role === "outlet") === isCutByOutlets(inventory.machine(machine)));
