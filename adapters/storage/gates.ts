import { lookup } from "node:dns/promises";
import { isIP, SocketAddress } from "node:net";
import { type Clock, LightsoutError } from "#events";
import { sharedRead } from "../shared-read.ts";
import type { Storage } from "./port.ts";

/** Something that a client holds on a storage server. */
export interface Use {
  /** An IP address as `ipOf` spells it, or the name of a machine or a Node in lower case. */
  readonly client: string;
  /** Such as `an iSCSI session to iqn.2005-10.org.freenas.ctl:db`. */
  readonly what: string;
}

/** A storage server that knows its clients. */
export interface StorageGate {
  readonly name: string;
  /** What all clients hold now. Throws `LO_STORAGE` unless the whole answer is understood. */
  read(): Promise<readonly Use[]>;
}

/** How a storage server may know a machine. */
export interface KnownAs {
  /** Names and IP addresses, which are compared as they are. */
  readonly names: readonly string[];
  /** An IP address, or a host name whose addresses are looked up. */
  readonly host?: string | undefined;
}

/** An IP address in one spelling, without port, brackets and zone; `undefined` for any other text. */
export function ipOf(text: string): string | undefined {
  const address = text
    .replace(/^\[(.*)\](:\d+)?$/, "$1")
    .replace(/^([\d.]+):\d+$/, "$1")
    .replace(/%.*/, "");
  if (isIP(address) !== 6) return isIP(address) === 4 ? address : undefined;
  return new SocketAddress({ address, family: "ipv6" }).address.replace(/^::ffff:(?=.*\.)/, "");
}

/** A name or an address as `Use.client` spells it. */
export const clientOf = (text: string): string => ipOf(text) ?? text.toLowerCase();

/** Every client that may be this machine. Throws if none is an IP address: its sessions could then not be recognised. */
export async function clientsOf(machine: string, { host, names }: KnownAs): Promise<readonly string[]> {
  const found = host === undefined ? [] : await lookup(host, { all: true });
  const clients = [...new Set([...names, ...found.map(({ address }) => address)].map(clientOf))];
  if (clients.some((client) => isIP(client) > 0)) return clients;
  throw new LightsoutError("LO_STORAGE", `no IP address of ${machine} is known`, { hint: `Write it in storage.addresses.${machine}` });
}

/** Each reading of TrueNAS is a login, and servers limit how often a client may log in. */
const spacingMs = 4000;

/** Asks all gates what a machine holds. Machines that wait together share one request to each gate. */
export function createGates(options: {
  gates: readonly StorageGate[];
  knownAs: (machine: string, signal?: AbortSignal) => Promise<KnownAs>;
  clock: Clock;
}): Pick<Storage, "hasGates" | "held"> {
  const { clock, knownAs } = options;
  const gates = options.gates.map(({ name, read }) => ({
    name,
    read: sharedRead(async () => Map.groupBy(await read(), ({ client }) => client), clock, spacingMs),
  }));
  return {
    hasGates: gates.length > 0,
    async held(machine, signal) {
      if (gates.length === 0) return [];
      const clients = await clientsOf(machine, await knownAs(machine, signal));
      const held = gates.map(async ({ name, read }) => {
        const uses = await read(signal);
        return clients.flatMap((client) => uses.get(client) ?? []).map(({ what }) => `${what} (${name})`);
      });
      return [...new Set((await Promise.all(held)).flat())].toSorted();
    },
  };
}
