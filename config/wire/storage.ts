import type { NodeView } from "#adapters/cluster/port.ts";
import type { Inventory, Machine } from "#adapters/inventory/port.ts";
import { type BmcTls, createConnector, type Pins, tlsCheck } from "#adapters/power/tls.ts";
import { createGates, createStorage, initiatorOf, type KnownAs, type StorageGate } from "#adapters/storage/mod.ts";
import type { Storage } from "#adapters/storage/port.ts";
import { type Clock, systemClock } from "#events";
import type { Config } from "../schema/schema.ts";
import type { OpenCluster } from "./cluster.ts";

type StorageConfig = Config["storage"];

const nameOf = (gate: { address: string } | { url: string }) =>
  "url" in gate ? gate.url.replace(/[?#].*/, "") : `TrueNAS ${gate.address}`;

/** The names of the configured gates. A certificate that is trusted on first use is pinned under this name. */
export const gateNames = ({ http, truenas }: StorageConfig): readonly string[] => [truenas ?? [], http].flat().map(nameOf);

/** The configured gates. The code of each is loaded when it is first asked. */
export function openGates({ http, truenas }: StorageConfig, pins: Pins, clock: Clock = systemClock): readonly StorageGate[] {
  return [truenas ?? [], http].flat().map((gate) => {
    const name = nameOf(gate);
    const tls: BmcTls = "url" in gate && gate.url.startsWith("http:") ? { verify: "plain", legacy: false } : gate.tls;
    const server = { name, clock, connect: createConnector({ machine: name, tls: tlsCheck(tls, pins), connectMs: 10_000 }) };
    const read: StorageGate["read"] = async (onGap) =>
      "url" in gate
        ? (await import("#adapters/storage/http.ts")).readHttpGate(server, gate)
        : (await import("#adapters/storage/truenas.ts")).readTrueNas(server, gate, onGap);
    return { name, read };
  });
}

/** The names and addresses of a machine, from the configuration and from its Node. */
export function knownAs({ addresses }: StorageConfig, machine: Machine, node: NodeView | undefined): KnownAs {
  const more = Object.hasOwn(addresses, machine.name) ? addresses[machine.name] : undefined;
  const ofNode = node ? [node.addresses, initiatorOf(node) ?? []].flat() : [];
  return { host: machine.address, names: [machine.name, machine.node, ...ofNode, ...(more ?? [])] };
}

/** Opens the configured storage. Sends no request before the first call. */
export function openStorage({ storage }: Config, { cluster, readObjects }: OpenCluster, inventory: Inventory, pins: Pins): Storage {
  return {
    ...createStorage({ readObjects, kind: storage.replicated, clock: systemClock }),
    ...createGates({
      gates: openGates(storage, pins),
      knownAs: async (machine, signal) => knownAs(storage, inventory.machine(machine), await cluster.node(machine, signal)),
      clock: systemClock,
    }),
  };
}
