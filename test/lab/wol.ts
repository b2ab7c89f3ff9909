import { createSocket } from "node:dgram";
import { once } from "node:events";
import type { Host } from "./host.ts";
import type { Listening } from "./https-device.ts";

/** The network card of a simulated machine, which listens for magic packets. */
export interface WolCard {
  readonly port: number;
  readonly faults: {
    /** Wake-on-LAN is off in the firmware. */
    disabled: boolean;
    /** After a loss of mains the card sleeps until the machine has run once, as many do. */
    forgetsWithoutMains: boolean;
    /** So many of the next packets are lost. */
    lose: number;
  };
  /** The last hundred datagrams, also those that were not for it. */
  readonly packets: readonly Buffer[];
  close(): Promise<void>;
}

/** Starts a card that switches `host` on. Like a real one it finds the pattern anywhere in a datagram, and never answers. */
export async function createWolCard(options: Listening & { host: Host; secureOn?: Uint8Array }): Promise<WolCard> {
  const { address = "127.0.0.1", host, port = 0, secureOn = [] } = options;
  const faults = { disabled: false, forgetsWithoutMains: false, lose: 0 };
  const packets: Buffer[] = [];
  const mac = (host.macs[0] ?? "").split(":").map((byte) => Number.parseInt(byte, 16));
  const pattern = Buffer.from([...Array(6).fill(255), ...Array(16).fill(mac).flat(), ...secureOn]);
  const hasForgotten = () =>
    faults.forgetsWithoutMains && host.log.findLast(({ what }) => what === "ac-lost" || what === "power-on")?.what === "ac-lost";

  const socket = createSocket("udp4").on("message", (packet) => {
    if (packets.push(packet) > 100) packets.shift();
    if (faults.lose > 0) faults.lose -= 1;
    else if (packet.includes(pattern) && host.power() === "off" && !faults.disabled && !host.faults.bmcDead && !hasForgotten())
      host.press("on", "wol");
  });
  await once(socket.bind(port, address), "listening");
  return { port: socket.address().port, faults, packets, close: () => new Promise((closed) => socket.close(closed)) };
}
