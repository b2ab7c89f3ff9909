import { lookup } from "node:dns/promises";
import { isIP, SocketAddress } from "node:net";
import { type Clock, isAtLeast, LightsoutError, talosVersionIn } from "#events";
import type { NodeView } from "../cluster/port.ts";
import { sharedRead } from "../shared-read.ts";
import type { Storage } from "./port.ts";

/** Something that a client holds on a storage server. */
export interface Use {
  /** An IP address as `ipOf` spells it, or in lower case the name of a machine, a Node or an iSCSI initiator. */
  readonly client: string;
  /** The name of its iSCSI initiator in lower case. It is the `client` too if the server knows no address. */
  readonly initiator?: string;
  /** Such as `an iSCSI session to iqn.2005-10.org.freenas.ctl:db`. */
  readonly what: string;
}

/** A storage server that knows its clients. */
export interface StorageGate {
  readonly name: string;
  /**
   * What all clients hold now. Throws `LO_STORAGE` unless the whole answer is understood.
   *
   * @param onGap is told what the login may not read, so that the gate does not cover it
   */
  read(onGap?: (what: string, todo: string) => void): Promise<readonly Use[]>;
}

/** How a storage server may know a machine. */
export interface KnownAs {
  /** Names, IP addresses and names of iSCSI initiators, which are compared as they are. */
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

/** Whether the text is the name of an iSCSI initiator, in one of the three forms of RFC 7143. */
export const isInitiator = (text: string): boolean =>
  /^(iqn\.\d{4}-\d\d\.\S{1,188}|eui\.[0-9a-f]{16}|naa\.([0-9a-f]{16}){1,2})$/i.test(text);

/** The name of a Node's iSCSI initiator. Since 1.10 Talos makes it from the machine id (`controllers/files/iqn.go`); others choose it at random. */
export function initiatorOf({ machineID, osImage }: Pick<NodeView, "machineID" | "osImage">): string | undefined {
  return machineID && isAtLeast(talosVersionIn(osImage), 1, 10) ? `iqn.2017-11.dev.talos:${machineID}` : undefined;
}

/** A name or an address as `Use.client` spells it. */
export const clientOf = (text: string): string => ipOf(text) ?? text.toLowerCase();

/** Every client that may be this machine. Throws if none is an IP address: its sessions could then not be recognised. */
export async function clientsOf(machine: string, { host, names }: KnownAs): Promise<readonly string[]> {
  const found = host === undefined ? [] : await lookup(host, { all: true });
  const clients = [...new Set([...names, ...found.map(({ address }) => address)].map(clientOf))];
  if (clients.some((client) => isIP(client) > 0)) return clients;
  throw new LightsoutError("LO_STORAGE", `no IP address of ${machine} is known`, { hint: `Add it to storage.addresses.${machine}` });
}

const indexUses = (uses: readonly Use[]) => ({
  byClient: Map.groupBy(uses, ({ client }) => client),
  byInitiator: Map.groupBy(uses, ({ initiator }) => initiator),
  withoutAddress: uses.find(({ client, initiator }) => client === initiator),
});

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
    read: sharedRead(async () => indexUses(await read()), clock, spacingMs),
  }));
  return {
    hasGates: gates.length > 0,
    async held(machine, signal) {
      if (gates.length === 0) return [];
      const clients = await clientsOf(machine, await knownAs(machine, signal));
      const held = gates.map(async ({ name, read }) => {
        const { byClient, byInitiator, withoutAddress } = await read(signal);
        if (withoutAddress && !clients.some(isInitiator)) {
          const why = `${name} knows ${withoutAddress.what} only by its initiator ${withoutAddress.client}, which is not an IP address`;
          throw new LightsoutError("LO_STORAGE", `${why}, and the IQN of ${machine} is not known`, {
            hint: `Add the name from the machine's /etc/iscsi/initiatorname.iscsi to storage.addresses.${machine}`,
          });
        }
        return clients
          .flatMap((client) => [...(byClient.get(client) ?? []), ...(byInitiator.get(client) ?? [])])
          .map(({ what }) => `${what} (${name})`);
      });
      return [...new Set((await Promise.all(held)).flat())].toSorted();
    },
  };
}
