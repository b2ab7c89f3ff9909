import type { Resolver } from "#adapters/dns/port.ts";
import type { Inventory } from "#adapters/inventory/port.ts";
import type { MachineConfigs } from "#adapters/machineconfig/port.ts";
import { isIndispensable } from "../../shared/probes/etcd-picture.ts";
import { isCutByOutlets } from "../../shared/rules/mains.ts";
import { type ClusterAddresses, type Dependency, type Endpoint, findDependencies } from "./rules/find.ts";

/** What Lightsout connects to, and how the names are resolved. */
export interface DependencySources {
  /** Read each time, because the kubeconfig may change without a reload. */
  readonly endpoints: () => readonly Endpoint[];
  readonly resolver: Resolver;
  readonly inventory: Inventory;
  readonly configs: Pick<MachineConfigs, "virtualAddresses">;
}

/** The host names and addresses that a recovery or a notification needs. The addresses of the machines themselves come last. */
export function hostsOf({ endpoints, inventory }: Pick<DependencySources, "endpoints" | "inventory">): string[] {
  const ofMachines = inventory.machines().flatMap(({ address }) => address ?? []);
  return [...new Set([...endpoints().map(({ host }) => host), ...ofMachines])];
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
  const found = findDependencies([...endpoints(), ...resolvers], { ...seen, machines, virtual }, resolver.known);
  // A cluster with one or two control planes loses its API when any of them fails, whichever address the kubeconfig has. Lightsout recovers
  // such a control plane without the API, so the dependency is not reported.
  const takesQuorum = (machine: string): boolean => inventory.has(machine) && isIndispensable(machine, { inventory });
  return found.filter(({ role, selfHosted }) => role !== "api" || !selfHosted.some(takesQuorum));
}

/** The machines whose usual recovery depends on a server that they may run. For a machine with a BMC, outlets are only a fallback. */
export const exposedBy = ({ role, selfHosted }: Dependency, inventory: Inventory): string[] =>
  selfHosted.filter((machine) =>
    role === "api" ? inventory.has(machine) : (role === "outlet") === isCutByOutlets(inventory.machine(machine)),
  );
