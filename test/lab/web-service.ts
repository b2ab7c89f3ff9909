import { once } from "node:events";
import { createServer, type IncomingHttpHeaders, type Server, type ServerResponse } from "node:http";
import type { AddressInfo, Socket } from "node:net";
import { text } from "node:stream/consumers";

/** A request to a simulated service. */
export interface WebRequest {
  readonly method: string;
  readonly url: URL;
  readonly headers: IncomingHttpHeaders;
  readonly body: string;
}

/** A status, a body that is sent as JSON, and headers. */
export type WebAnswer = readonly [status: number, body?: unknown, headers?: Readonly<Record<string, string>>];

/** A simulated service on the internet, with the faults that all of them have. */
export interface WebService {
  readonly url: string;
  readonly server: Server;
  /** The last thousand. */
  readonly requests: readonly WebRequest[];
  /** Answers in place of the service until it is called without an argument. `lost` does the work, and drops the answer. */
  fail(how?: (request: WebRequest) => WebAnswer | "lost" | undefined): void;
  /** Breaks all connections. */
  drop(): void;
  /** Leaves the connections that are in use open, but sends nothing more on them. */
  stall(): void;
  close(): Promise<void>;
}

/** Starts a service on the loopback address. If `handle` returns nothing, it writes the response itself; if it throws, that is a 400. */
export async function startWebService(
  handle: (request: WebRequest, response: ServerResponse) => WebAnswer | undefined,
  address = "127.0.0.1",
): Promise<WebService> {
  const requests: WebRequest[] = [];
  const sockets = new Set<Socket>();
  const idle = new WeakSet<Socket>();
  let failure: Parameters<WebService["fail"]>[0];
  const server = createServer({ keepAliveTimeout: 60_000 }, async (incoming, response) => {
    const { headers, method = "", socket } = incoming;
    idle.delete(socket);
    response.once("finish", () => idle.add(socket));
    try {
      const request = { method, url: new URL(incoming.url ?? "", url), headers, body: await text(incoming) };
      if (requests.push(request) > 1000) requests.shift();
      const instead = failure?.(request);
      const answer = instead && instead !== "lost" ? instead : handle(request, response);
      if (instead === "lost") response.destroy();
      else if (answer) respond(response, answer);
    } catch (error) {
      respond(response, [400, { error: String(error) }]);
    }
  });
  server.on("connection", (socket) => sockets.add(socket.once("close", () => sockets.delete(socket))));
  await once(server.listen(0, address), "listening");
  const url: string = `http://${address}:${(server.address() as AddressInfo).port}`;
  const drop = () => {
    for (const socket of sockets) socket.destroy();
  };
  return {
    ...{ url, server, requests, drop },
    fail(how) {
      failure = how;
    },
    stall() {
      for (const socket of sockets) if (socket.bytesRead > 0 && !idle.has(socket)) socket.write = () => true;
    },
    async close() {
      drop();
      await new Promise((closed) => server.close(closed));
    },
  };
}

/** Sends an answer. */
export function respond(response: ServerResponse, [status, body, headers]: WebAnswer): void {
  response.writeHead(status, { ...(body !== undefined && { "content-type": "application/json" }), ...headers }).end(JSON.stringify(body));
}
