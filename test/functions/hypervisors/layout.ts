// Which machines are VMs, and how lightsout.yaml declares them and their hosts.

export interface Layout {
  /** The VMs that begin on each host. Several hosts form one cluster. */
  readonly hosts: Readonly<Record<string, readonly string[]>>;
  /** The host whose address all VMs have as `bmc.address`. Default: each VM has that of its first host. */
  readonly via?: string;
  /** Whether the VMs start with their host. Default false, as in Proxmox. */
  readonly onboot?: boolean;
  /** The VMs under Proxmox's high availability. */
  readonly ha?: readonly string[];
  /** Whether the token may read the quorum. Default true. */
  readonly sysAudit?: boolean;
}

export const tokenId = "lightsout@pve!power";
const password = `\${env:BMC_PASSWORD}`;

const numberOf = ({ hosts }: Layout, host: string): number => Object.keys(hosts).indexOf(host) + 10;

export const addressOf = (layout: Layout, host: string): string => `198.51.100.${numberOf(layout, host)}`;

export const vmsOf = ({ hosts }: Layout): { name: string; node: string; vmid: number }[] =>
  Object.entries(hosts)
    .flatMap(([node, names]) => names.map((name) => ({ name, node })))
    .map((vm, index) => ({ ...vm, vmid: 100 + index }));

/** The `bmc` of a machine in lightsout.yaml, or `undefined` if it is no VM. */
export function vmBmc(layout: Layout, machine: string) {
  const vm = vmsOf(layout).find(({ name }) => name === machine);
  return vm && { kind: "proxmox" as const, address: addressOf(layout, layout.via ?? vm.node), vmid: vm.vmid, user: tokenId, password };
}

/** A host with a Redfish BMC in lightsout.yaml. */
export const hostKeys = (layout: Layout, name: string) => ({
  name,
  role: "hypervisor",
  carriesLightsout: false,
  uuid: `4c4c4544-0033-4a10-8051-c7c04f5a33${numberOf(layout, name)}`,
  address: addressOf(layout, name),
  bmc: { kind: "redfish", address: `198.51.100.${numberOf(layout, name) + 100}`, user: "lightsout", password },
});
