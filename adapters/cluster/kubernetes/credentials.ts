import { isIP } from "node:net";
import { checkServerIdentity, type PeerCertificate } from "node:tls";
import { buildConnector, type Dispatcher } from "undici";
import type { LightsoutError } from "#events";
import { createAgent, createProxyAgent } from "../../http-client.ts";
import { createAuthProvider } from "./auth-provider.ts";
import { type Issued, runPlugin, unanswered } from "./exec-plugin.ts";
import { type KubeContext, readNamedFile, readPems } from "./kubeconfig.ts";
import { socksConnector } from "./socks.ts";

/** What a request needs to be authenticated. */
export interface Authenticated {
  readonly headers: Readonly<Record<string, string | string[]>>;
  readonly dispatcher: Dispatcher;
}

export interface Credentials {
  /** Reads the files that the kubeconfig names again, and runs its exec plugin if the last answer has expired. */
  now(): Promise<Authenticated>;
  /** While the exec plugin runs: the error for a request that can wait no longer for it. */
  unanswered(): LightsoutError | undefined;
  /** The API has refused the credentials, so the exec plugin is run again for the next request. */
  refused(): void;
  close(): Promise<void>;
}

/** Authenticates as one context of a kubeconfig says. Requests share their connections for as long as the certificates stay the same. */
export function createCredentials(context: KubeContext): Credentials {
  const closed = new AbortController();
  const plugin = createPlugin(context, closed.signal);
  let pool: { readonly pems: string; readonly dispatcher: Dispatcher } | undefined;
  return {
    async now() {
      const issued = await plugin.answer();
      const pems = {
        ...readPems(context),
        ...(issued?.clientCertificateData && { cert: issued.clientCertificateData, key: issued.clientKeyData }),
      };
      const joined = Object.values(pems).join();
      // Running requests keep the old pool. Its sockets close when idle.
      if (pool?.pems !== joined) pool = { pems: joined, dispatcher: connect(context, pems) };
      return { headers: headersOf(context, issued?.token), dispatcher: pool.dispatcher };
    },
    unanswered: () => (context.user.exec && plugin.isRunning() ? unanswered(context.user.exec.command) : undefined),
    refused: plugin.forget,
    async close() {
      closed.abort();
      await pool?.dispatcher.destroy();
    },
  };
}

function connect({ cluster }: KubeContext, pems: ReturnType<typeof readPems>): Dispatcher {
  const { "tls-server-name": servername, "proxy-url": proxy } = cluster;
  const tls = {
    ...pems,
    ...(servername && nameOptions(servername)),
    rejectUnauthorized: !cluster["insecure-skip-tls-verify"],
    // The cluster's authority may be an intermediate one, whose root is not in the kubeconfig.
    allowPartialTrustChain: true,
    // A stuck watch and a write would share one connection.
    allowH2: false,
  };
  // Load balancers drop a connection that has been silent for a minute.
  const socket = { keepAlive: true, keepAliveInitialDelay: 30_000 };
  if (!proxy) return createAgent({ connect: { ...tls, ...socket } });
  const url = new URL(proxy);
  if (url.protocol === "socks5:") return createAgent({ connect: socksConnector(url, buildConnector(tls), socket.keepAliveInitialDelay) });
  return createProxyAgent({ uri: proxy, requestTls: tls, proxyTls: socket });
}

/** A handshake must not name an IP address (RFC 6066, section 3), so an address is only compared with the certificate. */
const nameOptions = (name: string) =>
  isIP(name) ? { checkServerIdentity: (_: string, shown: PeerCertificate) => checkServerIdentity(name, shown) } : { servername: name };

function headersOf(context: KubeContext, issued: string | undefined): Authenticated["headers"] {
  const { user } = context;
  const token = (user.tokenFile ? readNamedFile(context, user.tokenFile, "secret").trim() : user.token) || issued;
  const extras = Object.entries(user["as-user-extra"] ?? {});
  return {
    ...(user.username && { authorization: `Basic ${Buffer.from(`${user.username}:${user.password ?? ""}`).toString("base64")}` }),
    ...(token && { authorization: `Bearer ${token}` }),
    ...(user.as && { "impersonate-user": user.as, "impersonate-group": user["as-groups"] ?? [] }),
    ...(user["as-uid"] && { "impersonate-uid": user["as-uid"] }),
    ...Object.fromEntries(extras.map(([key, values]) => [`impersonate-extra-${encodeURIComponent(key)}`, values])),
  };
}

interface Plugin {
  answer(): Promise<Issued | undefined>;
  isRunning(): boolean;
  forget(): void;
}

/** Asks the exec plugin or the auth-provider of a context once for all requests that wait, and keeps its answer until it expires. */
function createPlugin(context: KubeContext, signal: AbortSignal): Plugin {
  const { exec, "auth-provider": provider } = context.user;
  const issue = exec ? () => runPlugin(exec, context, signal) : provider && createAuthProvider(context, signal);
  let kept: Issued | undefined;
  let running: Promise<Issued> | undefined;
  return {
    async answer() {
      const expired = Date.parse(kept?.expirationTimestamp ?? "") <= Date.now();
      if (!issue || (kept && !expired)) return kept;
      running ??= issue().finally(() => {
        running = undefined;
      });
      kept = await running;
      return kept;
    },
    isRunning: () => running !== undefined,
    forget() {
      kept = undefined;
    },
  };
}
