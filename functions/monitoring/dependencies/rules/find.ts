import type { NodeView, ServiceView } from "#adapters/cluster/port.ts";

/** What Lightsout uses a server for. */
export type Role = "api" | "outlet" | "bmc" | "chat" | "heartbeat" | "resolver" | "store" | "snapshots" | "ups" | "boot-images" | "sign-on";

/** A server that Lightsout needs. It contains no secret. */
export interface Endpoint {
  readonly role: Role;
  readonly host: string;
  readonly port?: number | undefined;
  /** The machine that an outlet or a BMC switches. */
  readonly machine?: string;
  /** A chat that gets urgent messages. */
  readonly isUrgent?: boolean;
}

/** The addresses of the managed cluster. */
export interface ClusterAddresses {
  readonly machines: readonly { readonly name: string; readonly addresses: readonly string[] }[];
  readonly nodes: readonly Pick<NodeView, "addresses" | "machine" | "name">[];
  readonly services: readonly ServiceView[];
  /** The virtual addresses of the control plane. */
  readonly virtual: readonly string[];
}

/** Where in the cluster an address leads. */
interface Location {
  /** Stays the same if the address changes. */
  readonly id: string;
  readonly text: string;
  /** The one machine that runs the server. Absent if any machine may. */
  readonly machine?: string;
  readonly isService?: true;
}

/** The endpoints of one role at one location in the cluster. */
export interface Dependency {
  readonly role: Role;
  readonly location: Location;
  readonly endpoints: readonly Endpoint[];
  /** Enough other servers of this role are not known to be in the cluster. */
  readonly hasAlternative: boolean;
  /** The machines that may run this server, and whose own recovery needs it. */
  readonly selfHosted: readonly string[];
}

/** Kubernetes forwards these ports of every Node to a pod on any Node. */
const isNodePort = (port = 0): boolean => port >= 30_000 && port <= 32_767;

/** Every host has these loopback addresses, so they do not identify a machine. */
const ownAddresses = ["127.0.0.1", "::1"];

/** An IPv6 address has several spellings. Parsing it as part of a URL normalises it. */
const canonical = (address: string): string => (address.includes(":") && URL.parse(`http://[${address}]`)?.hostname) || address;

/** Maps each address to its location. Later entries win, because a load balancer may use the addresses of Nodes. */
function indexLocations({ machines, nodes, services, virtual }: ClusterAddresses): Map<string, Location> {
  const index = new Map<string, Location>();
  const add = (addresses: readonly string[], location: Location): void => {
    for (const address of addresses) if (!ownAddresses.includes(address)) index.set(canonical(address), location);
  };
  for (const { addresses, name } of machines) add(addresses, { id: name, text: `the machine ${name}`, machine: name });
  for (const { addresses, name, machine = name } of nodes) add(addresses, { id: machine, text: `the machine ${machine}`, machine });
  add(virtual, { id: "control-plane", text: "the control plane's virtual IP" });
  for (const { addresses, name, namespace } of services)
    add(addresses, { id: `${name}.${namespace}`, text: `the Service ${namespace}/${name}`, isService: true });
  return index;
}

function hasAlternative(role: Role, all: readonly Endpoint[], isInside: (endpoint: Endpoint) => boolean): boolean {
  const needed = all.filter((endpoint) => endpoint.role === role && (role !== "chat" || endpoint.isUrgent));
  const outside = needed.filter((endpoint) => !isInside(endpoint)).length;
  if (role === "store") return outside > needed.length / 2;
  return (role === "chat" || role === "resolver") && (outside > 0 || needed.length === 0);
}

/**
 * Finds the endpoints whose addresses belong to the cluster. Host names prove nothing, because clusters also proxy outside devices. A
 * proxy or a tunnel outside the cluster hides its target, so an empty result does not prove independence.
 */
export function findDependencies(
  endpoints: readonly Endpoint[],
  cluster: ClusterAddresses,
  addressesOf: (host: string) => readonly string[],
): Dependency[] {
  const index = indexLocations(cluster);
  const locate = ({ host, port, role }: Endpoint): Location | undefined => {
    const all = addressesOf(host).map((address) => index.get(canonical(address)));
    const found = all.find((location) => location !== undefined);
    // The API always runs in the cluster. That is a problem only if all its addresses lead to the same machine.
    if (role === "api")
      return !isNodePort(port) && all.every((location) => location?.machine !== undefined && location.machine === found?.machine)
        ? found
        : undefined;
    if (!found || found.isService) return found;
    if (isNodePort(port)) return { id: `port-${port}`, text: `the NodePort ${port}`, isService: true };
    // Intel AMT shares its machine's address, and Proxmox runs on a machine without being part of the cluster.
    return role === "bmc" ? undefined : found;
  };
  const inside = endpoints.flatMap((endpoint) => {
    const location = locate(endpoint);
    return location ? { endpoint, location } : [];
  });
  const located = new Set(inside.map(({ endpoint }) => endpoint));
  const groups = Map.groupBy(inside, ({ endpoint, location }) => `${endpoint.role} ${location.id}`);
  const roles = new Set(inside.map(({ endpoint }) => endpoint.role));
  const redundant = new Set([...roles].filter((role) => hasAlternative(role, endpoints, (endpoint) => located.has(endpoint))));
  return [...groups.values()].flatMap((group): Dependency[] => {
    if (!group[0]) return [];
    const { endpoint, location } = group[0];
    const served = new Set(group.flatMap((one) => (endpoint.role === "api" ? location : one.endpoint).machine ?? []));
    return [
      {
        role: endpoint.role,
        location,
        endpoints: group.map((one) => one.endpoint),
        hasAlternative: redundant.has(endpoint.role),
        selfHosted: [...served].filter((machine) => machine === (location.machine ?? machine)),
      },
    ];
  });
}
