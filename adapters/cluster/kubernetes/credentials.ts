import { execFile } from "node:child_process";
import { isIP } from "node:net";
import { resolve } from "node:path";
import { checkServerIdentity, type PeerCertificate } from "node:tls";
import { promisify } from "node:util";
import { Agent, type Dispatcher, ProxyAgent } from "undici";
import { z } from "zod";
import { jsonOf, LightsoutError } from "#events";
import { createAuthProvider } from "./auth-provider.ts";
import { type KubeContext, readNamedFile, readPems } from "./kubeconfig.ts";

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
  return proxy ? new ProxyAgent({ uri: proxy, requestTls: tls, proxyTls: socket }) : new Agent({ connect: { ...tls, ...socket } });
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

// https://kubernetes.io/docs/reference/config-api/client-authentication.v1/
const execCredential = z.object({
  status: z
    .object({ token: z.string(), clientCertificateData: z.string(), clientKeyData: z.string(), expirationTimestamp: z.string().nullable() })
    .partial()
    .refine((status) => status.token || (status.clientCertificateData && status.clientKeyData)),
});
type Issued = z.output<typeof execCredential>["status"];
type Exec = NonNullable<KubeContext["user"]["exec"]>;

/** A plugin that waits for a person would never end. */
const pluginMs = 60_000;

const unanswered = (command: string): LightsoutError =>
  new LightsoutError("LO_CONFIG", `the kubeconfig's exec plugin ${command} has not answered: it may wait for a login in a browser`, {
    hint: "Log in as the user that runs Lightsout: kubectl get nodes. A service needs a login without a person: the account in deploy/kubernetes/rbac.yaml",
  });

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

async function runPlugin(
  { apiVersion, command, args, env, provideClusterInfo }: Exec,
  context: KubeContext,
  closed: AbortSignal,
): Promise<Issued> {
  const failed = (why: string) =>
    new LightsoutError("LO_CONFIG", `the kubeconfig's exec plugin ${command} ${why}`, {
      hint: "Try the kubeconfig as the user that runs Lightsout: kubectl get nodes",
    });
  const cluster = { ...context.cluster, "certificate-authority-data": Buffer.from(readPems(context).ca ?? "").toString("base64") };
  const request = { apiVersion, kind: "ExecCredential", spec: { interactive: false, ...(provideClusterInfo && { cluster }) } };
  const variables = Object.fromEntries((env ?? []).map(({ name, value }) => [name, value]));
  const running = promisify(execFile)(command.includes("/") ? resolve(context.folder, command) : command, args ?? [], {
    env: { ...process.env, ...variables, KUBERNETES_EXEC_INFO: JSON.stringify(request) },
    timeout: pluginMs,
    killSignal: "SIGKILL",
  });
  // A plugin that asks a question must fail at once.
  running.child.stdin?.end();
  const kill = () => running.child.kill("SIGKILL");
  closed.addEventListener("abort", kill);
  const child = await running
    .finally(() => closed.removeEventListener("abort", kill))
    .catch(({ code, killed, signal }) => {
      if (killed && !closed.aborted) throw unanswered(command);
      // The error's message has the arguments and the output, and both may hold secrets.
      throw failed(`has failed (${code ?? signal})`);
    });
  const issued = execCredential.safeParse(jsonOf(child.stdout)).data?.status;
  if (!issued) throw failed("has printed no token and no certificate");
  return issued;
}
