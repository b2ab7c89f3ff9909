import { once } from "node:events";
import { createSecureServer, createServer, type Http2Session } from "node:http2";
import type { AddressInfo, Socket } from "node:net";
import { Code, ConnectError, type Interceptor } from "@connectrpc/connect";
import { connectNodeAdapter } from "@connectrpc/connect-node";
import { explain, isSameJson, LightsoutError, RefusedError } from "#events";
import { listenHint } from "../listen-hint.ts";
import { CloudProvider } from "./gen/externalgrpc_pb.ts";
import type { NodeGroups } from "./port.ts";
import { createService } from "./service.ts";

/** PEM texts. Only clients with a certificate from `ca` are served. */
export type MutualTls = Readonly<Record<"cert" | "key" | "ca", string>>;
/** The servers that listen, by their address. */
export type Servers = Map<string, Awaited<ReturnType<typeof listenAt>>>;

type Listen = { readonly host: string; readonly port: number };
type Provider = { readonly handle: ReturnType<typeof connectNodeAdapter>; tls: MutualTls | undefined };

/** The default deadline of cluster-autoscaler's calls. */
const deadlineMs = 5000;

const withGrpcCodes: Interceptor = (next) => (request) =>
  next(request).catch((error: unknown) => {
    if (error instanceof ConnectError) throw error;
    throw new ConnectError(explain(error), error instanceof RefusedError ? Code.FailedPrecondition : Code.Unavailable);
  });

/** Serves node groups over gRPC. If one of `servers` has the address, its connections stay open, and the newest groups answer. */
export async function serveGroups(
  groups: NodeGroups,
  { gpuLabel, listen, tls }: { readonly listen: Listen; readonly tls?: MutualTls | undefined; readonly gpuLabel: string },
  servers: Servers,
) {
  const handle = connectNodeAdapter({
    // A web page could send the other two protocols to a loopback address.
    ...{ connect: false, grpcWeb: false, readMaxBytes: 16 * 2 ** 20, interceptors: [withGrpcCodes] },
    routes: (router) => router.service(CloudProvider, createService(groups, gpuLabel)),
  });
  const address = `${listen.host} ${listen.port}`;
  const server = servers.get(address) ?? (await listenAt(listen, tls));
  const { providers } = server;
  const provider: Provider = { handle, tls };
  server.useTls(tls);
  providers.push(provider);
  servers.set(address, server);
  return {
    port: server.port,
    renew(fresh: MutualTls): void {
      if (providers.at(-1) === provider) server.useTls(fresh);
      provider.tls = fresh;
    },
    async close(): Promise<void> {
      providers.splice(providers.indexOf(provider), 1);
      if (providers.length > 0) return server.useTls(providers.at(-1)?.tls);
      servers.delete(address);
      await server.close();
    },
  };
}

async function listenAt({ host, port }: Listen, first: MutualTls | undefined) {
  const providers: Provider[] = [];
  const handle: Provider["handle"] = (request, response) => providers.at(-1)?.handle(request, response);
  const secure =
    first && createSecureServer({ ...first, requestCert: true, rejectUnauthorized: true, handshakeTimeout: deadlineMs }, handle);
  const server = secure ?? createServer(handle);
  const [sessions, sockets] = [new Set<Http2Session>(), new Set<Socket>()];
  server.on("session", (session: Http2Session) => sessions.add(session.once("close", () => sessions.delete(session))));
  server.on("connection", (socket: Socket) => sockets.add(socket.once("close", () => sockets.delete(socket))));
  await once(server.listen(port, host), "listening").catch((error: NodeJS.ErrnoException) => {
    throw new LightsoutError("LO_AUTOSCALER", `cannot listen for cluster-autoscaler on ${host}:${port} (${error.code})`, {
      hint: listenHint(error.code, "autoscaler.listen"),
    });
  });
  let used = first;
  return {
    providers,
    port: (server.address() as AddressInfo).port,
    useTls(tls: MutualTls | undefined): void {
      if (isSameJson(tls, used)) return;
      if (!secure || !tls) {
        throw new LightsoutError("LO_RELOAD", "autoscaler.tls cannot be turned on or off at the same address while Lightsout is running", {
          hint: "Restart Lightsout to change it",
        });
      }
      secure.setSecureContext(tls);
      // Clients must show their certificates to the new authority.
      if (tls.ca !== used?.ca) for (const session of sessions) session.close();
      used = tls;
    },
    async close(): Promise<void> {
      const late = setTimeout(() => {
        for (const socket of sockets) socket.destroy();
      }, deadlineMs);
      for (const session of sessions) session.close();
      await new Promise((closed) => server.close(closed));
      clearTimeout(late);
    },
  };
}
