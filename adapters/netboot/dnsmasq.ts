import { isIPv4 } from "node:net";
import { LightsoutError } from "#events";
import { normaliseMac } from "./identify.ts";
import type { Bootable } from "./port.ts";

interface Common {
  /** The network interface through which the machines are reached. */
  readonly interface: string;
  /** URL at which machines reach the boot server, such as `http://10.0.10.2:7481`. */
  readonly url: string;
  /** The folder with `undionly.kpxe` (BIOS), `snponly.efi` (x86-64) and `snponly-arm64.efi`. */
  readonly tftpRoot: string;
  /** In `dhcp` mode, machines with an IPv4 address get that address. */
  readonly machines: readonly Bootable[];
}

/** dnsmasq runs next to the DHCP server that assigns the addresses, and only tells machines where to boot from. */
export interface ProxyOptions extends Common {
  readonly mode: "proxy";
  /** The network, such as `10.0.10.0`. */
  readonly subnet: string;
}

/** dnsmasq is the network's DHCP server. Machines of the inventory get their own address, others get one from `pool` or none. */
export interface DhcpOptions extends Common {
  readonly mode: "dhcp";
  readonly subnet: string;
  readonly netmask: string;
  readonly router?: string;
  readonly dns?: readonly string[];
  /** First and last address for machines without an address of their own. Absent: these machines get none. */
  readonly pool?: readonly [string, string];
  /** The lease file; default is dnsmasq's own. */
  readonly leaseFile?: string;
}

export type DnsmasqOptions = ProxyOptions | DhcpOptions;

/**
 * Creates the dnsmasq configuration for netbooting these machines: TFTP for BIOS and UEFI, HTTP boot for UEFI that requests it, and the
 * boot server's first script for clients that already run iPXE. Only machines of the inventory are told where to boot. Leases contain no
 * host name, because a name from DHCP conflicts with the name in the machine configuration.
 *
 * Throws `LO_DNSMASQ` for values that cannot be written into the file, for a machine without a MAC, and for an address that two machines
 * share.
 */
export function createDnsmasqConfig(options: DnsmasqOptions): string {
  check(options);
  const hosts = hostsOf(options);
  const parts = [
    [
      "# Written by Lightsout from the inventory; changes here are lost.",
      "port=0",
      `interface=${options.interface}`,
      ...serverLines(options),
    ],
    ["# The client's type: iPXE identifies itself, and firmware sends a number (RFC 4578, and 15 to 19 for HTTP boot).", ...clientTypes],
    options.mode === "proxy" ? proxy(options) : dhcp(options),
    [`# ${hosts.length} machines of the inventory.`, ...hosts],
  ];
  return `${parts.map((lines) => lines.join("\n")).join("\n\n")}\n`;
}

const serverLines = ({ tftpRoot }: DnsmasqOptions) => [
  "bind-interfaces",
  "except-interface=lo",
  "log-dhcp",
  "no-ping",
  "enable-tftp",
  `tftp-root=${tftpRoot}`,
];

const clientTypes = [
  "dhcp-userclass=set:ipxe,iPXE",
  "dhcp-match=set:ipxe,175",
  "dhcp-match=set:bios,option:client-arch,0",
  "dhcp-match=set:efi-x64,option:client-arch,7",
  "dhcp-match=set:efi-x64,option:client-arch,9",
  "dhcp-match=set:efi-arm64,option:client-arch,11",
  "dhcp-match=set:http-x64,option:client-arch,16",
  "dhcp-match=set:http-arm64,option:client-arch,19",
];

function proxy({ subnet, url }: ProxyOptions): string[] {
  const first = `${url}/boot.ipxe`;
  const services = [
    ["x86PC", "undionly.kpxe"],
    ["X86-64_EFI", "snponly.efi"],
    ["BC_EFI", "snponly.efi"],
    ["ARM64_EFI", "snponly-arm64.efi"],
  ] as const;
  return [
    "# Another server hands out the addresses.",
    `dhcp-range=${subnet},proxy`,
    "dhcp-no-override",
    "dhcp-ignore=tag:!inventory",
    ...services.map(([kind, file]) => `pxe-service=tag:!ipxe,${kind},"iPXE",${file}`),
    ...services.map(([kind]) => `pxe-service=tag:ipxe,${kind},"Lightsout",${first}`),
    `dhcp-boot=tag:ipxe,${first}`,
  ];
}

function dhcp({ dns, leaseFile, netmask, pool, router, subnet, url }: DhcpOptions): string[] {
  const http = ["http-x64", "http-arm64"] as const;
  return [
    "dhcp-authoritative",
    ...(leaseFile === undefined ? [] : [`dhcp-leasefile=${leaseFile}`]),
    `dhcp-range=${subnet},static,${netmask},1h`,
    ...(pool ? [`dhcp-range=${pool[0]},${pool[1]},${netmask},1h`] : ["dhcp-ignore=tag:!inventory"]),
    // dnsmasq does not send an option that is empty. Without these lines it would send its own address.
    `dhcp-option=option:router${router === undefined ? "" : `,${router}`}`,
    `dhcp-option=option:dns-server${dns === undefined || dns.length === 0 ? "" : `,${dns.join(",")}`}`,
    "# Only machines of the inventory are told where to boot.",
    `dhcp-boot=tag:inventory,tag:ipxe,${url}/boot.ipxe`,
    "dhcp-boot=tag:inventory,tag:!ipxe,tag:bios,undionly.kpxe",
    "dhcp-boot=tag:inventory,tag:!ipxe,tag:efi-x64,snponly.efi",
    "dhcp-boot=tag:inventory,tag:!ipxe,tag:efi-arm64,snponly-arm64.efi",
    "# Firmware that boots over HTTP accepts only offers that repeat its vendor class.",
    ...http.map((kind) => `dhcp-option-force=tag:${kind},60,HTTPClient`),
    `dhcp-boot=tag:inventory,tag:!ipxe,tag:http-x64,${url}/efi/snponly.efi`,
    `dhcp-boot=tag:inventory,tag:!ipxe,tag:http-arm64,${url}/efi/snponly-arm64.efi`,
  ];
}

function hostsOf(options: DnsmasqOptions): string[] {
  const addresses = new Map<string, string>();
  return options.machines.map(({ address, macs, name }) => {
    if (macs.length === 0) throw refused(`${name} has no MAC in the inventory`, "Add its macs, or leave it out");
    const cards = macs.map((mac) => normaliseMac(mac) ?? fail(`${name}: ${JSON.stringify(mac)} is not a MAC address`));
    const lease = options.mode === "dhcp" && address !== undefined && isIPv4(address) ? address : undefined;
    const other = lease === undefined ? undefined : addresses.get(lease);
    if (other !== undefined) throw refused(`${name} and ${other} have the same address ${lease}`, "Give each machine its own address");
    if (lease === undefined) return `dhcp-host=${cards.join(",")},set:inventory`;
    addresses.set(lease, name);
    return `dhcp-host=${cards.join(",")},set:inventory,${lease},infinite`;
  });
}

function check(options: DnsmasqOptions): void {
  if (!/^[A-Za-z0-9._-]{1,15}$/.test(options.interface)) fail(`interface is ${JSON.stringify(options.interface)}`);
  if (!/^https?:\/\/[A-Za-z0-9.:[\]/_-]+[^/]$/.test(options.url)) fail(`url is ${JSON.stringify(options.url)}`);
  for (const path of [options.tftpRoot, options.mode === "dhcp" ? (options.leaseFile ?? "/x") : "/x"]) {
    if (!/^\/[A-Za-z0-9._/-]+$/.test(path)) fail(`the path ${JSON.stringify(path)} is not absolute and plain`);
  }
  const dhcpOnly = options.mode === "dhcp" ? [options.netmask, options.router, ...(options.dns ?? []), ...(options.pool ?? [])] : [];
  for (const address of [options.subnet, ...dhcpOnly]) {
    if (address !== undefined && !isIPv4(address)) fail(`${JSON.stringify(address)} is not an IPv4 address`);
  }
}

function fail(what: string): never {
  throw refused(what, "Use values that dnsmasq accepts: plain names, absolute paths and IPv4 addresses");
}

const refused = (what: string, hint: string) =>
  new LightsoutError("LO_DNSMASQ", `Cannot generate the dnsmasq configuration: ${what}`, { hint });
