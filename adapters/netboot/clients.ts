import { lookup } from "node:dns/promises";
import { readFile } from "node:fs/promises";
import { isIP } from "node:net";
import { normaliseMac } from "./identify.ts";
import type { Bootable } from "./port.ts";

/** Returns why a request from this address cannot be trusted to come from the machine; `undefined` if there is evidence that it does. */
export type ClientCheck = (machine: Bootable, address: string) => Promise<string | undefined>;

/**
 * Looks up the MAC of the address in this host's neighbour table or in the DHCP server's leases, and compares it with the machine's MACs.
 * If either is unknown, compares the address with the machine's own address. Without a match, the client is not trusted.
 *
 * @param options.leases dnsmasq's lease file, if this host can read it
 * @param options.neighbours file with the IPv4 neighbours of this host; default `/proc/self/net/arp`, which Linux has
 */
export function createClientCheck(options: { leases?: string; neighbours?: string } = {}): ClientCheck {
  const { leases, neighbours = "/proc/self/net/arp" } = options;

  async function cardOf(address: string): Promise<string | undefined> {
    // `10.0.20.11 0x1 0x2 52:54:00:aa:05:01 * eth0`: address, hardware type, flags, MAC.
    const near = await lineOf(neighbours, (words) => words[0] === address);
    const card = normaliseMac(near?.[3] ?? "");
    if (card !== undefined) return card;
    // `1797523200 52:54:00:aa:05:01 10.0.20.11 gpu-01 01:52:…`: end, MAC, address, host name, client id.
    const leased = leases === undefined ? undefined : await lineOf(leases, (words) => words[2] === address);
    return normaliseMac(leased?.[1] ?? "");
  }

  return async (machine, address) => {
    const { macs, name } = machine;
    const card = await cardOf(address);
    if (card !== undefined && macs.length > 0) {
      if (macs.some((mac) => normaliseMac(mac) === card)) return undefined;
      return `its network card is ${card}, and ${name} has ${macs.join(", ")}`;
    }
    const own = machine.address === undefined ? [] : await addressesOf(machine.address, isIP(address));
    if (own.includes(address)) return undefined;
    if (card !== undefined && own.length === 0) return `no macs of ${name} are declared: if this is ${name}, add ${card}`;
    return own.length > 0
      ? `${name} has the address ${own.join(", ")}; if DHCP assigns a different address, add a reservation`
      : `Lightsout cannot verify that this is ${name}, because it is behind a router. Reserve an address for ${name} in DHCP, and set it as the machine's address`;
  };
}

/** The words of the first line that matches; `undefined` if there is none or the file cannot be read. */
async function lineOf(file: string, fits: (words: readonly string[]) => boolean): Promise<readonly string[] | undefined> {
  const text = await readFile(file, "utf8").catch(() => "");
  return text
    .split("\n")
    .map((line) => line.split(/\s+/))
    .find(fits);
}

/** The addresses of this IP family that a host name resolves to. An IP address resolves to itself. */
async function addressesOf(host: string, family: number): Promise<readonly string[]> {
  if (isIP(host) !== 0) return isIP(host) === family ? [host] : [];
  const found = await lookup(host, { all: true }).catch(() => []);
  return found.filter((one) => one.family === family).map((one) => one.address);
}
