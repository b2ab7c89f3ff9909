import { randomInt } from "node:crypto";
import { createSocket, type Socket } from "node:dgram";
import { once } from "node:events";
import { isIP } from "node:net";
import type { Clock } from "#events";
import { lookupHost } from "../../dns/install.ts";
import { type After, createDeadlines } from "./deadlines.ts";
import { consoleIdOf, decodePacket, type Packet } from "./packet.ts";

/** Where a BMC is: a literal IP address and a UDP port. */
export interface Address {
  readonly ip: string;
  readonly family: 4 | 6;
  readonly port: number;
}

/** The datagrams of one session with one BMC, identified by the console's session id. */
export interface Line {
  readonly consoleId: number;
  /** Passes one datagram to the kernel before it returns. A datagram that cannot be sent counts as lost. */
  send(datagram: Buffer): void;
  /**
   * Runs `send`, then resolves with the first value that `pick` finds in a packet from this BMC, or with `undefined` after `ms`. Rejects
   * with the signal's reason, or with the error that `send` threw.
   */
  exchange<T>(send: () => void, pick: (packet: Packet) => T | undefined, ms: number, signal: AbortSignal): Promise<T | undefined>;
  /** Passes every packet from this BMC to `listener`, until the line is closed. */
  listen(listener: Listener): void;
  close(): void;
}

/** One UDP socket per address family, shared by all BMCs of the process, plus one for each line that needs its own port. */
export interface IpmiTransport {
  resolve(host: string, port: number): Promise<Address>;
  /**
   * Opens a line with a new console session id.
   *
   * @param ownPort use a separate local port, for BMCs that keep one session for each client address and port
   */
  open(address: Address, ownPort?: boolean): Promise<Line>;
  /** Starts a timer. Cheap if most timers are cancelled. */
  readonly after: After;
  close(): Promise<void>;
}

type Listener = (packet: Packet) => void;

/** Sockets are opened on first use and do not keep the process alive. */
export function createIpmiTransport({ clock }: { clock: Clock }): IpmiTransport {
  const after = createDeadlines(clock);
  const sockets = new Map<4 | 6, Promise<Socket>>();
  const byId = new Map<number, Listener>();
  let closed = false;
  const byAddress = new Map<string, Set<Listener>>();
  const addressKey = (ip: string, port: number) => `${ip} ${port}`;

  const receive = (datagram: Buffer, from: { address: string; port: number }) => {
    const packet = decodePacket(datagram);
    if (packet === undefined) return;
    const owner = byId.get(consoleIdOf(packet));
    if (owner) return owner(packet);
    for (const listener of byAddress.get(addressKey(from.address, from.port)) ?? []) listener(packet);
  };

  const bind = async (family: 4 | 6): Promise<Socket> => {
    // Addresses are already resolved. A synchronous lookup makes `send` reach the kernel before it returns, immediately after the gate.
    const literal = (ip: string, _: unknown, answer: (error: null, ip: string, family: number) => void) => answer(null, ip, family);
    const socket = createSocket({ type: family === 6 ? "udp6" : "udp4", lookup: literal, recvBufferSize: 1 << 20 });
    socket.on("message", receive);
    socket.on("error", () => undefined);
    const listening = once(socket, "listening");
    socket.bind(0, family === 6 ? "::" : "0.0.0.0");
    await listening;
    socket.unref();
    return socket;
  };
  const socketFor = (family: 4 | 6): Promise<Socket> => {
    if (closed) return Promise.reject(new Error("the IPMI transport was closed"));
    const open = sockets.get(family);
    if (open) return open;
    const opening = bind(family);
    sockets.set(family, opening);
    opening.catch(() => sockets.delete(family));
    return opening;
  };
  const freshId = (): number => {
    const id = randomInt(1, 2 ** 32);
    return byId.has(id) ? freshId() : id;
  };

  return {
    async resolve(host, port) {
      const literal = isIP(host);
      if (literal !== 0) return { ip: host, family: literal === 6 ? 6 : 4, port };
      const { address, family } = await lookupHost(host);
      return { ip: address, family: family === 6 ? 6 : 4, port };
    },
    async open(address, ownPort = false) {
      const socket = ownPort ? await bind(address.family) : await socketFor(address.family);
      const consoleId = freshId();
      const key = addressKey(address.ip, address.port);
      const waiting = new Set<Listener>();
      const deliver: Listener = (packet) => {
        for (const listener of waiting) listener(packet);
      };
      const sameAddress = byAddress.get(key) ?? new Set();
      byAddress.set(key, sameAddress.add(deliver));
      byId.set(consoleId, deliver);
      return {
        consoleId,
        send(datagram) {
          try {
            socket.send(datagram, address.port, address.ip);
          } catch {
            // The socket was closed in the meantime, so the datagram counts as lost.
          }
        },
        exchange: (send, pick, ms, signal) => exchange(after, waiting, send, pick, ms, signal),
        listen: (listener) => void waiting.add(listener),
        close() {
          byId.delete(consoleId);
          sameAddress.delete(deliver);
          if (sameAddress.size === 0) byAddress.delete(key);
          if (ownPort) socket.close();
        },
      };
    },
    after,
    async close() {
      closed = true;
      const open = [...sockets.values()];
      sockets.clear();
      await Promise.all(open.map(async (socket) => new Promise<void>((resolve) => void socket.then((it) => it.close(() => resolve())))));
    },
  };
}

function exchange<T>(
  after: After,
  waiting: Set<Listener>,
  send: () => void,
  pick: (packet: Packet) => T | undefined,
  ms: number,
  signal: AbortSignal,
): Promise<T | undefined> {
  return new Promise((resolve, reject) => {
    if (signal.aborted) return reject(signal.reason);
    const end = (settle: () => void) => {
      waiting.delete(listener);
      signal.removeEventListener("abort", aborted);
      cancelTimer();
      settle();
    };
    const aborted = () => end(() => reject(signal.reason));
    const listener: Listener = (packet) => {
      const found = pick(packet);
      if (found !== undefined) end(() => resolve(found));
    };
    // If the process stalled, timers fire before waiting responses are read from the socket. Read those responses before giving up.
    const cancelTimer = after(ms, () => setImmediate(() => end(() => resolve(undefined))));
    waiting.add(listener);
    signal.addEventListener("abort", aborted);
    try {
      send();
    } catch (error) {
      return end(() => reject(error));
    }
  });
}
