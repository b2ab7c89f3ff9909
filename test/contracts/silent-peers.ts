// Peers on loopback that never finish an answer.
import { createSocket } from "node:dgram";
import { subscribe, unsubscribe } from "node:diagnostics_channel";
import { once } from "node:events";
import { connect, createServer, type Socket } from "node:net";
import { TLSSocket } from "node:tls";
import { Worker } from "node:worker_threads";

/** How a client talks to its peer. */
export interface Wire {
  readonly over: "tcp" | "udp";
  readonly tls?: { readonly cert: string; readonly key: string; readonly ALPNProtocols?: string[] };
  /** The beginning of an answer. */
  readonly half: Buffer | string;
}

export interface Peer {
  readonly port: number;
  /** Whether a client has come as far as this peer lets it. */
  isReached(): boolean;
  /** The bytes of requests so far, without TLS handshakes. */
  received(): number;
  /** How many sockets still try to connect. */
  connecting(): number;
  /** Completes the handshakes that it has held back, so that a request which still waits would arrive. */
  wake(): void;
  close(): void;
}

/** Accepts connections. It then says nothing, not even in a TLS handshake, or sends the first half of an answer. */
export async function startStalledPeer({ half, over, tls }: Wire, stalls: "at once" | "halfway"): Promise<Peer> {
  let received = 0;
  const usual = { received: () => received, connecting: () => 0 };
  if (over === "udp") {
    const socket = createSocket("udp4").bind(0, "127.0.0.1");
    socket.on("message", (packet, from) => {
      received += packet.length;
      if (stalls === "halfway") socket.send(half, from.port, from.address);
    });
    await once(socket, "listening");
    return { ...usual, port: socket.address().port, isReached: () => received > 0, wake() {}, close: () => void socket.close() };
  }
  const sockets: Socket[] = [];
  const held: Socket[] = [];
  let holds = tls !== undefined && stalls === "at once";
  const serve = (raw: Socket) => {
    const socket = tls ? new TLSSocket(raw, { ...tls, isServer: true }) : raw;
    sockets.push(socket.on("error", () => undefined));
    socket.on("data", (chunk) => {
      received += chunk.length;
    });
    if (stalls === "halfway") socket.once("data", () => socket.write(half));
    socket.resume();
  };
  const server = createServer({ pauseOnConnect: true }, (socket) => {
    sockets.push(socket.on("error", () => undefined));
    if (holds) held.push(socket);
    else serve(socket);
  });
  await once(server.listen(0, "127.0.0.1"), "listening");
  return {
    ...usual,
    port: server.address().port,
    isReached: () => (stalls === "halfway" ? received > 0 : sockets.length > 0),
    wake() {
      holds = false;
      held.splice(0).forEach(serve);
    },
    close() {
      for (const socket of sockets) socket.destroy();
      server.close();
    },
  };
}

/** The thread blocks, so it accepts no connection. */
const blockedListeners = `
  const { createServer } = require("node:net");
  const { parentPort, workerData: count } = require("node:worker_threads");
  const listen = () => new Promise((resolve) => {
    const server = createServer().listen({ host: "127.0.0.1", port: 0, backlog: 1 }, () => resolve(server.address().port));
  });
  Promise.all(Array.from({ length: count }, listen)).then((ports) => {
    parentPort.postMessage(ports);
    Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0);
  });`;

/** Listeners whose backlog is full, so that the kernel drops every further attempt to connect. */
export async function startDroppingPeers(count: number): Promise<{ take(): Promise<Peer>; close(): Promise<unknown> }> {
  const worker = new Worker(blockedListeners, { eval: true, workerData: count, execArgv: [] });
  const [ports] = await once(worker, "message");
  return {
    close: () => worker.terminate(),
    async take() {
      const port = ports.pop();
      // Linux queues one connection more than the backlog.
      const fillers = [0, 1].map(() => connect(port, "127.0.0.1").on("error", () => undefined));
      await Promise.any(fillers.map((socket) => once(socket, "connect")));
      const attempts: Socket[] = [];
      const watch = ({ socket }) => socket.on("connectionAttempt", (_, to) => to === port && attempts.push(socket));
      subscribe("net.client.socket", watch);
      return {
        port,
        isReached: () => attempts.length > 0,
        received: () => 0,
        connecting: () => attempts.filter((socket) => !socket.destroyed).length,
        wake() {},
        close() {
          unsubscribe("net.client.socket", watch);
          for (const socket of [...fillers, ...attempts]) socket.destroy();
        },
      };
    },
  };
}
