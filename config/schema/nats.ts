import { z } from "zod";
import { hostOf, isLoopback } from "#adapters/url-host.ts";
import { flag, section } from "#adapters/values.ts";
import { connectionKeys, type NatsConnection, readConnection, type StoreConfig, serverList } from "./store.ts";

/** `nats`. Without `servers`, the connection of the store is used. */
export interface NatsConfig extends Partial<NatsConnection> {
  readonly operatorEvents: boolean;
  readonly feed: boolean;
}

/** `nats`: where other programs send events and read the feed. In one word, the URLs of the servers. */
export const nats = z
  .preprocess(
    (input) => (typeof input === "string" ? { servers: input } : input),
    section({
      ...connectionKeys,
      servers: connectionKeys.servers.optional().describe("URLs of the servers; default: those of store.nats, with its auth and tls."),
      operatorEvents: flag.prefault("false").describe("Accepts events such as power-cycle with a program's token; needs TLS or loopback."),
      feed: flag.prefault("false").describe("Publishes the event feed."),
    }),
  )
  .meta({ inOneWord: serverList })
  .transform(({ feed, operatorEvents, servers, ...login }, context): NatsConfig => {
    const refuse = (message: string, fix: string, key: string): never => {
      context.addIssue({ code: "custom", message, params: { fix }, path: [key], input: undefined });
      return z.NEVER;
    };
    if (servers) return { ...readConnection({ ...login, servers }, refuse), operatorEvents, feed };
    const key = login.auth ? "auth" : login.tls && "tls";
    return key
      ? refuse("No servers are given", `Add nats.servers, or remove ${key} to use the store's setting`, key)
      : { operatorEvents, feed };
  });

interface Site {
  readonly nats?: NatsConfig | undefined;
  readonly store: StoreConfig;
}

/** The connection for triggers and the feed, if the site has one. */
export function triggerConnection({ nats, store }: Site): NatsConnection | undefined {
  if (nats?.servers) return { ...nats, servers: nats.servers };
  return store.kind === "nats" ? store : undefined;
}

/** Whether nobody on the network can read the connection. */
export const isPrivate = ({ servers, tls }: NatsConnection): boolean =>
  tls !== undefined ||
  servers.some((server) => server.startsWith("tls:")) ||
  servers.every((server) => URL.canParse(server) && isLoopback(hostOf(server)));

/** Reports where `nats` does not fit the rest of the file. */
export function checkNatsBlock(site: Site, report: (at: readonly string[], message: string, fix: string) => void): void {
  if (!site.nats) return;
  const connection = triggerConnection(site);
  if (!connection) report(["nats"], "No servers are given, and the store is not on NATS", "Add servers: [nats://10.0.10.5:4222]");
  else if (connection.servers.some((server) => server.startsWith("ws")))
    report(["nats"], "NATS over WebSocket is not supported", "Use nats:// or tls://, with the server's client port");
  else if (site.nats.operatorEvents && !isPrivate(connection)) {
    const message = `Tokens would cross the network unencrypted from ${connection.servers.join(", ")}`;
    report(["nats", "operatorEvents"], message, "Enable TLS on the server and use tls://, or use a server on 127.0.0.1");
  }
}
