import type { RequestListener, Server } from "node:http";
import { isIPv6, type Socket } from "node:net";
import { Server as TlsServer } from "node:tls";
import { type Clock, startPolling } from "#events";
import { rawResponse } from "./client-errors.ts";
import { ProblemError } from "./problem.ts";

/** The limits of one server, so that no client can block the others. */
export interface Limits {
  readonly connections: number;
  /** Requests that wait on one connection while an earlier one is answered. */
  readonly waiting: number;
  /** A client that reads nothing of its response for this long is disconnected. */
  readonly stallMs: number;
}

/** Enough for a thousand machines that boot at once, and for a client on a bad line that waits for retransmissions. */
export const defaultLimits: Limits = { connections: 2048, waiting: 16, stallMs: 60_000 };

interface Connection {
  /** The socket that requests arrive on. With TLS this is the TLS socket, not the accepted TCP socket. */
  socket: Socket;
  /** Stops counting the connection. */
  forget(): void;
  /** Requests queued behind the one that is being answered; `undefined` while none is being answered. */
  waiting: (() => void)[] | undefined;
  /** How many bytes have been sent to the client. */
  taken: number;
  /** When bytes were last sent, or none were left to send, on the monotonic clock. */
  takenAt: number;
}

/**
 * Answers a server's requests, and keeps any one client from blocking the others.
 *
 * - Too many connections: the client with the most connections loses one: the oldest without a request, or else the newest. A single client
 *   may use all connections as long as no other client needs one, because a whole rack can share one address.
 * - Many requests at once on one connection: they are answered one after the other, with other clients' requests in between. Too many of
 *   them end the connection.
 * - A client that does not read its response is disconnected.
 */
export function limitConnections(limits: Limits, server: Server, listener: RequestListener, clock: Clock): void {
  /** Connections by the client's address and port. */
  const open = new Map<string, Connection>();
  /** Each client's connections, oldest first. */
  const clients = new Map<string, Set<Connection>>();

  server.on("connection", (socket) => {
    const peer = peerOf(socket);
    const client = clientOf(socket.remoteAddress ?? "");
    const own = clients.get(client) ?? new Set();
    const forget = () => {
      own.delete(connection);
      if (own.size === 0) clients.delete(client);
      if (open.get(peer) === connection) open.delete(peer);
    };
    const connection: Connection = { socket, forget, waiting: undefined, taken: 0, takenAt: clock.mono() };
    clients.set(client, own.add(connection));
    open.set(peer, connection);
    socket.once("close", forget);
    if (open.size > limits.connections) dropConnection(own, connection);
  });

  function dropConnection(own: ReadonlySet<Connection>, newest: Connection): void {
    const most = [...clients.values()].reduce((a, b) => (b.size > a.size ? b : a), own);
    const dropped = [...most].find(({ waiting }) => waiting === undefined) ?? [...most].at(-1) ?? newest;
    dropped.forget();
    if (dropped !== newest || server instanceof TlsServer) dropped.socket.destroy();
    else newest.socket.end(rawResponse(full), () => newest.socket.destroy());
  }

  async function cutStalled(): Promise<void> {
    const now = clock.mono();
    for (const connection of open.values()) {
      const { socket } = connection;
      const taken = socket.bytesWritten - socket.writableLength;
      if (socket.writableLength === 0 || taken !== connection.taken) Object.assign(connection, { taken, takenAt: now });
      else if (now - connection.takenAt >= limits.stallMs) socket.destroy();
    }
  }

  function next(connection: Connection): void {
    const begin = connection.socket.destroyed ? undefined : connection.waiting?.shift();
    if (begin) begin();
    else connection.waiting = undefined;
  }

  server.on("request", (incoming, outgoing) => {
    const { socket } = incoming;
    const connection = open.get(peerOf(socket));
    if (!connection || (connection.waiting?.length ?? 0) >= limits.waiting) return void socket.destroy();
    connection.socket = socket;
    const begin = () => {
      outgoing.once("close", () => setImmediate(next, connection));
      listener(incoming, outgoing);
    };
    if (connection.waiting) return void connection.waiting.push(begin);
    connection.waiting = [];
    begin();
  });

  server.once("listening", () => {
    const stop = startPolling(clock, cutStalled, () => limits.stallMs / 4);
    server.once("close", () => void stop());
  });
}

const full = new ProblemError(503, "LO_HTTP_FULL", "Too many connections are open", { headers: { "retry-after": "5" } });

/** Identifies a connection. A TLS socket and the TCP socket beneath it have the same identifier. */
const peerOf = ({ remoteAddress, remotePort }: Socket) => `${remoteAddress} ${remotePort}`;

/** Identifies a client by its address, or with IPv6 by its /64 network, because one host can have any number of addresses in that. */
function clientOf(address: string): string {
  if (!isIPv6(address)) return address;
  if (address.startsWith("::ffff:")) return address.slice("::ffff:".length);
  const [head = [], tail = []] = address.split("::").map((part) => part.split(":"));
  return [...head, ...Array(8 - head.length - tail.length).fill("0"), ...tail].slice(0, 4).join(":");
}
