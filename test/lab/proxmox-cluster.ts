// What a node of Proxmox VE reports about its cluster (pve-manager, PVE/API2/Cluster.pm and PVE/API2Tools.pm).
import { type Guest, type LabVm, statusOf } from "./proxmox-vm.ts";

/** A VM or a container in the cluster's list. */
export interface ListedGuest {
  readonly type: "qemu" | "lxc";
  readonly vmid: number;
  readonly name: string;
  node: string;
  status: string;
  readonly template?: 1;
  readonly lock?: string | undefined;
  readonly hastate?: string | undefined;
  /** The token has no right to see this guest. */
  readonly isHidden?: boolean;
}

/** A test may change the contents of all members at any time. */
export interface ProxmoxCluster<Machine extends Guest> {
  /** Their numbers begin at 100. */
  readonly vms: readonly LabVm<Machine>[];
  /** The guests that are no simulated machines. */
  readonly others: ListedGuest[];
  /** A single node belongs to no cluster. */
  readonly nodes: Set<string>;
  /** The nodes that have lost contact with all others. Their VMs may run on. */
  readonly down: Set<string>;
  /** The address that each node reports. Default: none. */
  readonly ips: Map<string, string>;
  /** The list at the moment when a node lost contact. That node keeps it, and the others keep the status of its guests for a while. */
  readonly lastLists: Map<string, { readonly guests: readonly ListedGuest[]; hasExpired: boolean }>;
  /** The token's rights. */
  readonly rights: Set<string>;
  /** While its cluster file system is down, a node cannot read its tokens, and rejects all. */
  readonly faults: { noTokens: boolean };
}

type Cluster = ProxmoxCluster<Guest>;

export const createCluster = <Machine extends Guest>(
  nodes: readonly string[],
  vms: readonly LabVm<Machine>[],
): ProxmoxCluster<Machine> => ({
  vms,
  others: [],
  nodes: new Set(nodes),
  down: new Set(),
  ips: new Map(),
  lastLists: new Map(),
  rights: new Set(["VM.Audit", "VM.PowerMgmt", "VM.Config.Disk", "VM.Config.Options"]),
  faults: { noTokens: false },
});

const areInContact = ({ down }: Cluster, one: string, other: string): boolean => one === other || !(down.has(one) || down.has(other));

export const hasQuorum = (cluster: Cluster, at: string): boolean =>
  [...cluster.nodes].filter((node) => areInContact(cluster, at, node)).length > cluster.nodes.size / 2;

/** All guests as they really are. */
export function listGuests({ others, vms }: Cluster): ListedGuest[] {
  const own = vms.map((vm): ListedGuest => {
    const { name = vm.host.name, status, vmid } = statusOf(vm);
    return { type: "qemu", vmid, name, status, node: vm.node, lock: vm.lock, hastate: vm.ha };
  });
  return [...own, ...others];
}

/** Name, status and `template` come from the reports of a guest's node. The rest is in the cluster file system. */
function entryOf(cluster: Cluster, at: string, { isHidden: _, name, status, template, ...stored }: ListedGuest): object {
  const last = cluster.lastLists.get(stored.node);
  const remembered = last?.hasExpired ? undefined : last?.guests.find(({ vmid }) => vmid === stored.vmid)?.status;
  const known = areInContact(cluster, at, stored.node) ? status : remembered;
  return { id: `${stored.type}/${stored.vmid}`, ...stored, status: known ?? "unknown", ...(known && { name, template: template ?? 0 }) };
}

/** The answer of the node `at` to `/cluster/resources`. */
export function resourcesOf(cluster: Cluster, at: string, type: string | null): object[] {
  const guests = (cluster.lastLists.get(at)?.guests ?? listGuests(cluster))
    .filter(({ isHidden }) => !isHidden && cluster.rights.has("VM.Audit"))
    .map((guest) => entryOf(cluster, at, guest));
  const nodes = [...cluster.nodes].map((node) => {
    return { id: `node/${node}`, type: "node", node, status: areInContact(cluster, at, node) ? "online" : "offline" };
  });
  return [...(type === "node" ? [] : guests), ...(type === "vm" ? [] : nodes)];
}

/** The answer of the node `at` to `/cluster/status`. */
export function membersOf(cluster: Cluster, at: string): object[] {
  const { size } = cluster.nodes;
  const nodes = [...cluster.nodes].map((name, index) => ({
    type: "node",
    id: `node/${name}`,
    name,
    nodeid: size === 1 ? 0 : index + 1,
    ip: cluster.ips.get(name),
    local: Number(name === at),
    online: Number(areInContact(cluster, at, name)),
  }));
  if (size === 1) return nodes;
  return [{ type: "cluster", id: "cluster", name: "lab", nodes: size, version: size, quorate: Number(hasQuorum(cluster, at)) }, ...nodes];
}

/** The answer to `/access/permissions`. If a guest is hidden, the rights on VMs were granted for each VM alone. */
export function permissionsOn({ others, rights }: Cluster, path: string): object {
  const coversVms = path.startsWith("/vms/") || !others.some(({ isHidden }) => isHidden);
  const granted = [...rights].filter((right) => coversVms || !right.startsWith("VM."));
  return { [path]: Object.fromEntries(granted.map((right) => [right, 1])) };
}
