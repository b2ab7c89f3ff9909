import { createServer, type Server } from "node:http";
import { createServer as createTlsServer } from "node:https";
import type { AddressInfo, Socket } from "node:net";
import { getRequestListener } from "@hono/node-server";
import { type Clock, LightsoutError, systemClock } from "#events";
import { listenHint } from "../listen-hint.ts";
import { isLoopback } from "../url-host.ts";
import type { App } from "./app.ts";
import type { KeyPair } from "./certificate.ts";
import { handleClientErrors } from "./client-errors.ts";
import { defaultLimits, type Limits, limitConnections } from "./connections.ts";
import { ProblemError, problemResponse } from "./problem.ts";

/** Where to listen: `"127.0.0.1:7480"`, `"[::1]:0"`, or host and port separately. Port 0 takes any free port. */
export type Listen = string | { readonly host: string; readonly port: number };

/** An app that can be served. */
export type Servable = Pick<App, "fetch" | "guarded" | "endStreams">;

/** A running server. */
export interface Served {
  /** The server's URL, such as `http://127.0.0.1:7480`. */
  readonly url: string;
  /** Uses another certificate for new connections. Does nothing if the server was started without TLS. */
  renew(certificate: KeyPair): void;
  /** Stops accepting requests, ends the streams, gives other requests five seconds to finish, and releases the port. */
  close(): Promise<void>;
}

const graceMs = 5000;

const tlsOptions = { minVersion: "TLSv1.2", handshakeTimeout: 10_000 } as const;

/**
 * Serves the API, over TLS if there is a certificate. Throws `LO_HTTP_OPEN` for an address that others can reach while no tokens are
 * configured, `LO_HTTP_LISTEN` for an invalid address, and `LO_HTTP_PORT` if the server cannot listen on the port.
 *
 * @param options.key the configuration key of the address, for errors
 */
export async function serveHttp(
  app: Servable,
  options: { listen: Listen; key?: string; certificate?: KeyPair | undefined; clock?: Clock; limits?: Partial<Limits> },
): Promise<Served> {
  const { certificate, clock = systemClock, key = "http.listen" } = options;
  const { host, port } = checkOpen(app, options.listen);
  const listener = getRequestListener(app.fetch, {
    overrideGlobalObjects: false,
    errorHandler: () => problemResponse(new ProblemError(400, "LO_HTTP_REQUEST", "The request's target or Host header is not valid")),
  });
  // Idle connections are kept for a minute. With a shorter timeout, a busy server would close some whose next request has arrived but is
  // not read yet.
  const times = { headersTimeout: 10_000, requestTimeout: 60_000, keepAliveTimeout: 60_000, connectionsCheckingInterval: 5000 };
  const secure = certificate && createTlsServer({ ...times, ...tlsOptions, ...certificate });
  const server = secure ?? createServer(times);
  // Node's `closeAllConnections` misses those that are in their TLS handshake, and those that have asked for a tunnel.
  const sockets = new Set<Socket>();
  server.on("connection", (socket: Socket) => sockets.add(socket.once("close", () => sockets.delete(socket))));
  handleClientErrors(server);
  // Without this, a connection that was busy when the server closed would stay open for seconds.
  server.on("request", (_, outgoing) =>
    outgoing.once("close", () => server.listening || setImmediate(() => server.closeIdleConnections())),
  );
  limitConnections({ ...defaultLimits, ...options.limits }, server, listener, clock);
  await begin(server, host, port, key);
  const { address, port: bound, family } = server.address() as AddressInfo;
  return {
    url: `${secure ? "https" : "http"}://${family === "IPv6" ? `[${address}]` : address}:${bound}`,
    renew: (next) => secure?.setSecureContext({ ...tlsOptions, ...next }),
    close: () => end(server, sockets, app, clock),
  };
}

/** Throws `LO_HTTP_OPEN` or `LO_HTTP_LISTEN` if the app cannot be served at this address. */
export function checkOpen({ guarded }: Pick<App, "guarded">, listen: Listen): { readonly host: string; readonly port: number } {
  const { host, port } = partsOf(listen);
  if (guarded || isLoopback(host)) return { host, port };
  throw new LightsoutError("LO_HTTP_OPEN", `${host}:${port} can be reached from other hosts, and no tokens are configured`, {
    hint: "Create one with `lightsout token` and put its sha256 into http.tokens, or listen on 127.0.0.1",
  });
}

const begin = (server: Server, host: string, port: number, key: string): Promise<void> =>
  new Promise((resolve, reject) => {
    server.once("error", ({ code, message }: NodeJS.ErrnoException) => {
      const hint =
        code === "EADDRINUSE" && key === "http.listen"
          ? "The port is in use; is Lightsout or its lab already running? Choose another port in http.listen, or with LIGHTSOUT_LISTEN=127.0.0.1:<port>"
          : listenHint(code, key);
      reject(new LightsoutError("LO_HTTP_PORT", `cannot listen on ${host}:${port} (${code ?? message})`, { hint }));
    });
    server.listen({ host, port }, resolve);
  });

async function end(server: Server, sockets: ReadonlySet<Socket>, app: Pick<App, "endStreams">, clock: Clock): Promise<void> {
  const done = new AbortController();
  const closed = new Promise<void>((resolve) => server.close(() => resolve()));
  app.endStreams();
  server.closeIdleConnections();
  const late = clock.sleep(graceMs, done.signal).then(
    () => {
      for (const socket of sockets) socket.destroy();
    },
    () => undefined,
  );
  await closed;
  done.abort();
  await late;
}

function partsOf(listen: Listen): { readonly host: string; readonly port: number } {
  if (typeof listen !== "string") return listen;
  const match = /^(?:\[([0-9a-fA-F:]+)\]|([^:\s]+)):(\d{1,5})$/.exec(listen);
  const host = match?.[1] ?? match?.[2];
  if (host !== undefined && Number(match?.[3]) <= 65_535) return { host, port: Number(match?.[3]) };
  throw new LightsoutError("LO_HTTP_LISTEN", `"${listen}" is not a host and a port`, {
    hint: "Write it like 127.0.0.1:7480 or [::1]:7480",
  });
}
