import { z } from "zod";
import { hostOf, isLoopback } from "#adapters/url-host.ts";
import { baseUrl, choice, flag, like, path, Refused, section, value } from "#adapters/values.ts";
import { present } from "#events";
import { listen } from "./address.ts";

const address = value(
  "an IPv4 address",
  (given) => (z.ipv4().safeParse(given).success ? given : new Refused("is not an IPv4 address", "Write it like 10.0.10.0")),
  like(z.regexes.ipv4, "10.0.10.0"),
);
const absolutePath = value(
  "an absolute path",
  (given) =>
    /^\/[A-Za-z0-9._/-]+$/.test(given)
      ? given
      : new Refused("is not an absolute path", "Start the path with /, because dnsmasq may run on another host"),
  like(/^\/[A-Za-z0-9._/-]+$/, "/srv/tftp"),
);

/** `dnsmasq`: the settings from which its configuration is generated. */
const dnsmasq = section({
  mode: choice(["proxy", "dhcp"])
    .prefault("proxy")
    .describe("Use proxy alongside an existing DHCP server, or dhcp if dnsmasq is the only DHCP server."),
  interface: value("a network card such as eth0", (given) =>
    /^[A-Za-z0-9._-]{1,15}$/.test(given) ? given : new Refused("is not a network card's name", "Write it as `ip link` shows it"),
  ).describe("The network interface that dnsmasq listens on."),
  subnet: address.describe("The IPv4 network address."),
  tftpRoot: absolutePath.prefault("/srv/tftp").describe("Folder with the iPXE binaries, on the dnsmasq host."),
  netmask: address.optional().describe("With mode dhcp: the netmask (required)."),
  router: address.optional().describe("With mode dhcp: the router for the machines."),
  dns: z.array(address).optional().describe("With mode dhcp: the name servers for the machines."),
  pool: section({ from: address.describe("The first address."), to: address.describe("The last address.") })
    .optional()
    .describe("With mode dhcp: addresses for machines that are not in this file."),
  leaseFile: absolutePath
    .optional()
    .describe(
      "With mode dhcp: the lease file on the dnsmasq host. If it also exists on this host, Lightsout reads it to identify booting machines.",
    ),
}).transform(({ interface: card, subnet, tftpRoot, mode, netmask, pool, ...rest }, context) => {
  const refuse = (key: string, message: string, fix: string) => {
    context.addIssue({ code: "custom", message, params: { fix }, path: [key], input: undefined });
    return z.NEVER;
  };
  const common = { interface: card, subnet, tftpRoot };
  if (mode === "dhcp") {
    if (netmask === undefined) return refuse("netmask", "A DHCP server needs the netmask", "Write it like 255.255.255.0");
    const range: readonly [string, string] | undefined = pool && [pool.from, pool.to];
    return { ...common, mode, netmask, ...present({ ...rest, pool: range }) };
  }
  const [foreign] = Object.keys(present({ netmask, pool, ...rest }));
  if (foreign !== undefined) return refuse(foreign, "This has no effect in proxy mode", "Remove it, or set mode: dhcp");
  return { ...common, mode };
});

/** `netboot`: the boot server. Machines reach it without a token. It listens on loopback by default. */
export const netboot = section({
  listen: listen.prefault("127.0.0.1:7481").describe("Host and port of the boot server; machines reach it without a token."),
  url: baseUrl("http://10.0.10.2:7481").optional().describe("The URL that machines use to reach the boot server."),
  assets: path.prefault("./assets").describe("Folder with kernels and initramfs."),
  source: baseUrl("https://factory.talos.dev/image")
    .optional()
    .describe("The URL from which missing kernels and initramfs are downloaded."),
  checksums: flag.prefault("false").describe("Whether the source provides SHA256SUMS in every folder."),
  programs: path.optional().describe("Folder with the iPXE binaries, for machines that boot over HTTP."),
  httpBootInDhcp: flag
    .optional()
    .describe("Whether machines get the UEFI HTTP boot URL from DHCP or their BIOS settings; default true only with dnsmasq.mode dhcp."),
  dnsmasq: dnsmasq.optional().describe("Settings for the configuration that lightsout dnsmasq generates."),
}).superRefine((given, context) => {
  const add = (key: string, message: string, fix: string) =>
    context.addIssue({ code: "custom", message, params: { fix }, path: [key], input: undefined });
  const local = given.url === undefined ? isLoopback(given.listen.host) : isLoopback(hostOf(given.url));
  if (given.url === undefined && !local) {
    add("listen", "The boot server's URL is missing", `Set netboot.url, such as http://10.0.10.2:${given.listen.port}`);
  }
  if (given.dnsmasq && local) {
    add(
      "dnsmasq",
      "Machines cannot reach a boot server on loopback",
      "Set netboot.listen and netboot.url to an address that the machines can reach",
    );
  }
});

export type NetbootConfig = z.output<typeof netboot>;
