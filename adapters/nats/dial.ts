import type { Authenticator, NatsConnection, NodeConnectionOptions } from "@nats-io/transport-node";
import { connect, credsAuthenticator, nkeyAuthenticator, nkeys } from "@nats-io/transport-node";
import { type Clock, LightsoutError, messageOf, systemClock } from "#events";
import { readTextSync } from "../files/read.ts";

/** The addresses of the servers, and how to log in. */
export interface NatsAddress {
  /** `host:port`, one or more of one cluster. */
  readonly servers: string | readonly string[];
  readonly auth?:
    | { readonly user: string; readonly pass: string }
    | { readonly token: string }
    | { readonly nkeySeed: string }
    /** The content of a credentials file. */
    | { readonly creds: string };
  /** Paths of PEM files. */
  readonly tls?: { readonly ca?: string; readonly cert?: string; readonly key?: string };
  readonly clock?: Clock;
  /**
   * How long a call waits for servers that do not answer, in milliseconds. Default 15 s, because electing a new leader takes up to 11 s.
   */
  readonly timeoutMs?: number;
  /** The first connection is tried only once, because the caller retries. */
  readonly failsFast?: boolean;
  /** Without TLS, the connection then stays with the listed servers, and ignores those that their cluster announces. */
  readonly carriesTokens?: boolean;
}

/** How long a call waits by default, in milliseconds. */
export const DEFAULT_TIMEOUT = 15_000;
const PAUSE = 200;

/**
 * The prefix of subjects on which workers receive responses. If workers have their own users (deploy/nats), no other client can listen
 * there.
 */
export const WORKERS_INBOX = "_INBOX.worker";

/** The servers without credentials, for error messages. */
export function describeServers(address: NatsAddress): string {
  return `nats ${[address.servers].flat().map(withoutCredentials).join(", ")}`;
}

/** Connects, and retries for `timeoutMs`: after a power cut, the servers may start later than this process. */
export async function dial(address: NatsAddress, name: string, where: string): Promise<NatsConnection> {
  const { clock = systemClock, timeoutMs = DEFAULT_TIMEOUT } = address;
  const until = clock.mono() + timeoutMs;
  for (;;) {
    try {
      return await attempt(address, name, where, timeoutMs);
    } catch (error) {
      if ((error as LightsoutError).code !== "LO_STORE_UNREACHABLE" || address.failsFast || clock.mono() >= until) throw error;
      await clock.sleep(PAUSE);
    }
  }
}

async function attempt(address: NatsAddress, name: string, where: string, timeoutMs: number): Promise<NatsConnection> {
  try {
    return await connectVerified(address, {
      name,
      inboxPrefix: WORKERS_INBOX,
      timeout: Math.min(timeoutMs, 5_000),
      maxReconnectAttempts: -1,
      reconnectTimeWait: 500,
      pingInterval: 10_000,
      maxPingOut: 2,
      // Otherwise the client creates an error object with a stack trace for every successful request.
      noAsyncTraces: true,
      // Keep trying after a failed login: the server may have been restarted with the wrong users, and may be corrected.
      ignoreAuthErrorAbort: true,
      ...credentials(address),
    });
  } catch (error) {
    if (error instanceof LightsoutError) throw error;
    const why = messageOf(error);
    if (/authoriz|authenti/i.test(`${(error as Error).name} ${why}`)) {
      throw new LightsoutError("LO_STORE_AUTH", `${where} refused the login: ${why}`, {
        hint: "Check the user, token, nkey or creds file",
        cause: error,
      });
    }
    throw new LightsoutError("LO_STORE_UNREACHABLE", `${where} cannot be reached: ${why}`, {
      hint: "Check the address and the certificate, and that nats-server runs. A store needs JetStream on (nats-server -js)",
      cause: error,
    });
  }
}

/** Connects. TLS is required if the address asks for it, which the client ignores in `tls://`, and is used if the server offers it. */
export async function connectVerified(address: NatsAddress, options: NodeConnectionOptions): Promise<NatsConnection> {
  const servers = [address.servers].flat();
  if (!address.tls && !servers.some((server) => /^tls:/i.test(server))) {
    // The client starts TLS by itself if it is offered, but takes no options for it then. So connect again, with options.
    try {
      const nc = await connect({ ...options, servers, ignoreClusterUpdates: address.carriesTokens === true });
      if (!nc.info?.tls_required && !nc.info?.tls_available) return nc;
      await nc.close();
    } catch (error) {
      if ((error as NodeJS.ErrnoException).code !== "ERR_TLS_CERT_ALTNAME_INVALID") throw error;
    }
  }
  // For an IP address the client gives TLS no name, so Node would check the certificate for localhost.
  const tls = certificates(address.tls ?? {});
  return connect({
    ...options,
    servers,
    tls,
    // Called before every attempt, also the first.
    reconnectToServer([next]) {
      Object.assign(tls, { host: next?.hostname });
      return next ?? null;
    },
  });
}

function credentials({ auth }: NatsAddress): Pick<NodeConnectionOptions, "user" | "pass" | "token" | "authenticator"> {
  if (!auth) return {};
  if ("user" in auth) return { user: auth.user, pass: auth.pass };
  if ("token" in auth) return { token: auth.token };
  const authenticator: Authenticator =
    "nkeySeed" in auth
      ? nkeyAuthenticator(new TextEncoder().encode(auth.nkeySeed))
      : credsAuthenticator(new TextEncoder().encode(auth.creds));
  return { authenticator };
}

/** The secret of a login. */
export function secretOf(auth: NonNullable<NatsAddress["auth"]>): string {
  if ("user" in auth) return auth.pass;
  if ("token" in auth) return auth.token;
  return "nkeySeed" in auth ? auth.nkeySeed : auth.creds;
}

/** The options of TLS. The client asks for them at each reconnection, so renewed files are used. Throws `FileError`. */
export function certificates(files: NonNullable<NatsAddress["tls"]>): NonNullable<NodeConnectionOptions["tls"]> {
  const options = {};
  for (const part of ["ca", "cert", "key"] as const) {
    const file = files[part];
    if (!file) continue;
    const get = (): string => readTextSync(file, "certificate");
    // The client would report a bad file as a server that cannot be reached.
    get();
    Object.defineProperty(options, part, { enumerable: true, get });
  }
  return options;
}

function withoutCredentials(server: string): string {
  return server.replace(/\/\/[^@/]*@/, "//");
}

/** Creates a login for NATS. The server gets the public key, and only the client has the seed. */
export function createNkey(): { readonly seed: string; readonly publicKey: string } {
  const made = nkeys.createUser();
  return { seed: new TextDecoder().decode(made.getSeed()), publicKey: made.getPublicKey() };
}
