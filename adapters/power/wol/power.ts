import { createSocket } from "node:dgram";
import { once } from "node:events";
import { admit, DeviceError, explain, type Permit, UnsupportedError } from "#events";
import { lookupHost } from "../../dns/install.ts";
import type { Life } from "../driver.ts";
import type { BmcCheck, Capability, Power, PowerStatus, SelfDescribing } from "../port.ts";
import { basicPower } from "../unsupported.ts";

export interface WolOptions {
  readonly machine: string;
  /** Each gets its own packet, because any of the machine's cards may be the one that listens. */
  readonly macs: readonly string[];
  /** A broadcast address, or a relay. */
  readonly address: string;
  readonly port: number;
  readonly secureOn?: Uint8Array | undefined;
  readonly life: Life;
}

export const wolCan: readonly Capability[] = ["on"];

/** Nothing acknowledges a packet, so each is sent this often. A card ignores them while its machine runs. */
const copies = 3;

/** Six bytes 0xFF and sixteen times the MAC address (AMD, "Magic Packet Technology"), then the SecureOn password. */
function magicPacket(mac: string, secureOn: Uint8Array = new Uint8Array()): Buffer {
  return Buffer.concat([Buffer.alloc(6, 0xff), Buffer.from(mac.replaceAll(":", "").repeat(16), "hex"), secureOn]);
}

/** Switches a machine on by Wake-on-LAN. It is on while something on it answers. A silent one may be off, hung or cut off. */
export function createWolPower(options: WolOptions): Power & SelfDescribing {
  const { life, machine, macs } = options;
  let closed = false;

  const state = async (signal?: AbortSignal): Promise<PowerStatus> => {
    const about = { target: machine, operation: "look for signs of life", effect: "none" } as const;
    if (closed) throw new DeviceError("LO_BMC_UNREACHABLE", about, "this connection was closed");
    const sign = await life(signal).catch((cause: unknown) => {
      throw new DeviceError("LO_BMC_UNREACHABLE", about, explain(cause), { cause });
    });
    if (!sign) {
      throw new DeviceError("LO_BMC_UNREACHABLE", about, "its address is not known, and Wake-on-LAN cannot read its power", {
        hint: "Set the machine's address in lightsout.yaml",
      });
    }
    return sign.answered ? { state: "on", raw: `on (${sign.seen})` } : { state: "unknown", seems: "off", raw: `unknown (${sign.seen})` };
  };

  return basicPower({
    machine,
    capabilities: async () => new Set(wolCan),
    state,
    identity: async () => ({ uuids: [], configured: `MAC ${macs.toSorted().join(", ")}` }),
    async on(permit) {
      admit(permit, machine, "power-on");
      const now = await state(permit.signal);
      if (now.state === "on") return { did: "already", answer: `power ${now.raw}` };
      await wake(options, permit);
      return { did: "sent", answer: `magic packets for ${macs.join(", ")} were sent to ${options.address}; delivery cannot be confirmed` };
    },
    async off(_, how) {
      throw new UnsupportedError(machine, how === "hard" ? "off" : "graceful-off", "Wake-on-LAN can only power a machine on", {
        hint: "Only Talos can shut this machine down. If Talos is not responding, power it off manually, or configure a switched outlet under mains:",
      });
    },
    about: async () => ({ macs: [], checks: [checkTarget(options)] }),
    async close() {
      closed = true;
    },
  });
}

async function wake({ address, machine, macs, port, secureOn }: WolOptions, permit: Permit): Promise<void> {
  const failed = (cause: unknown) => {
    const about = { target: machine, operation: "power-on", effect: "none" } as const;
    throw new DeviceError("LO_BMC_UNREACHABLE", about, `cannot send to ${address} port ${port}: ${explain(cause)}`, {
      cause,
      hint: "Set bmc.address to the broadcast address of a network that this host is in",
    });
  };
  const to = await lookupHost(address).catch(failed);
  const socket = createSocket(to.family === 6 ? "udp6" : "udp4");
  const send = (packet: Buffer) =>
    new Promise<void>((sent, reject) => socket.send(packet, port, to.address, (error) => (error ? reject(error) : sent())));
  try {
    await once(socket.bind(), "listening").catch(failed);
    socket.setBroadcast(true);
    const packets = macs.flatMap((mac) => Array<Buffer>(copies).fill(magicPacket(mac, secureOn)));
    await permit.gate();
    const results = await Promise.allSettled(packets.map(send));
    const [first] = results;
    if (first?.status === "rejected" && results.every(({ status }) => status === "rejected")) failed(first.reason);
  } finally {
    socket.close();
  }
}

/** The address that stands for "this network". */
export const limitedBroadcast = "255.255.255.255";

function checkTarget({ address, port }: WolOptions): BmcCheck {
  const name = "magic packets";
  const seen = `they go to ${address} port ${port}`;
  if (address !== limitedBroadcast) return { name, result: "ok", seen: `${seen}; run a drill to verify that they wake the machine` };
  return {
    name,
    result: "warning",
    seen: `${seen}, so they reach only the network of this host's default route, and do not leave a container's own network`,
    todo: "Set bmc.address to the broadcast address of the machine's network, such as 10.0.20.255",
  };
}
