import { X509Certificate } from "node:crypto";
import { readFileSync } from "node:fs";
import type { RequestOptions } from "node:https";
import type { Dispatcher } from "undici";
import { LightsoutError } from "#events";
import { HttpMethod, KubeConfig, RequestContext } from "./client-node.ts";

/** Where the kubeconfig is: a file, or its text. `context` picks one of its contexts; default is its current one. */
export interface KubeconfigSource {
  readonly file?: string;
  readonly text?: string;
  readonly context?: string;
}

/** Reads a kubeconfig. Throws `LO_CONFIG`; the error quotes nothing from the kubeconfig. */
export function loadKubeconfig({ file, text, context }: KubeconfigSource): KubeConfig {
  const where = file ?? "the kubeconfig";
  const config = new KubeConfig();
  const fail = (why: string, hint = "Check it with: kubectl config view"): never => {
    throw new LightsoutError("LO_CONFIG", `${where}: ${why}`, { hint });
  };
  try {
    if (text !== undefined) config.loadFromString(text);
    else if (file !== undefined) config.loadFromFile(file);
    else fail("no file and no text is given");
  } catch (error) {
    // The parser's message quotes the line, and lines of a kubeconfig are secrets.
    if (error instanceof LightsoutError) throw error;
    const { code = "not a kubeconfig" } = error as NodeJS.ErrnoException;
    fail(`cannot be read (${code})`, code === "EACCES" ? "Allow the user that runs Lightsout to read it" : undefined);
  }
  if (context !== undefined) {
    if (!config.getContextObject(context)) fail(`has no context ${context}`);
    config.setCurrentContext(context);
  }
  if (!config.getCurrentCluster()) fail(`its context ${config.getCurrentContext()} names no cluster`);
  return config;
}

/** How a kubeconfig logs in, and when the credential expires (milliseconds since the epoch), if that can be read. */
export interface KubeCredential {
  readonly kind: "certificate" | "token" | "program" | "password" | "none";
  readonly expiresAt?: number;
}

/** The credential of a kubeconfig. Runs no program and sends no request. Throws `LO_CONFIG`. */
export function credentialOf(source: KubeconfigSource): KubeCredential {
  const user = loadKubeconfig(source).getCurrentUser();
  const pem = fromBase64(user?.certData) ?? fromFile(user?.certFile);
  if (pem !== undefined) return { kind: "certificate", ...expiry(() => new X509Certificate(pem).validToDate.getTime()) };
  if (user?.exec || user?.authProvider) return { kind: "program" };
  const token = user?.token;
  if (token !== undefined) return { kind: "token", ...expiry(() => expiryOfToken(token)) };
  return { kind: user?.username === undefined ? "none" : "password" };
}

const fromBase64 = (text: string | undefined) => (text ? Buffer.from(text, "base64").toString("utf8") : undefined);
const fromFile = (file: string | undefined) => (file ? readFileSync(file, "utf8") : undefined);

function expiry(read: () => number): { expiresAt?: number } {
  try {
    const expiresAt = read();
    return Number.isFinite(expiresAt) ? { expiresAt } : {};
  } catch {
    return {};
  }
}

/** Service account tokens are JWTs. Their middle part contains the expiry time (RFC 7519 §4.1.4). */
const expiryOfToken = (token: string) =>
  Number((JSON.parse(Buffer.from(token.split(".")[1] ?? "", "base64url").toString("utf8")) as { exp?: unknown }).exp) * 1000;

/** What a request needs to be authenticated. */
interface Authenticated {
  readonly headers: Readonly<Record<string, string>>;
  /** Options for undici that select the connections. */
  readonly through: { readonly allowH2: boolean; readonly dispatcher?: Dispatcher };
}

export interface Credentials {
  /** Runs exec plugins and refreshes tokens as needed, and waits until they finish. */
  forUrl(url: string): Promise<Authenticated>;
  close(): Promise<void>;
}

/**
 * client-node makes a new connection pool for every request it authenticates. This keeps one pool for as long as the
 * TLS material (which exec plugins and files may rotate) stays the same.
 */
export function createCredentials(config: KubeConfig): Credentials {
  let material: string | undefined;
  let pool: Promise<Dispatcher | undefined> = Promise.resolve(undefined);

  const newPool = async (url: string) => {
    const context = new RequestContext(url, HttpMethod.GET);
    await config.applySecurityAuthentication(context);
    return context.getDispatcher();
  };
  const forUrl = async (url: string): Promise<Authenticated> => {
    const tls: RequestOptions = {};
    await config.applyToHTTPSOptions(tls);
    const now = [tls.ca, tls.cert, tls.key, tls.pfx].map((one) => (one === undefined ? "" : String(one))).join("\n");
    if (now !== material) {
      // Running requests keep the old pool. Its sockets close when idle.
      material = now;
      pool = newPool(url);
      pool.catch(() => {
        material = undefined;
      });
    }
    const dispatcher = await pool;
    const headers: Record<string, string> = {};
    for (const [name, value] of Object.entries(tls.headers ?? {})) headers[name] = String(value);
    if (tls.auth) headers.Authorization = `Basic ${Buffer.from(tls.auth).toString("base64")}`;
    // No HTTP/2: a stuck watch and a write would share one connection.
    const through = { allowH2: false, ...(dispatcher ? { dispatcher } : {}) };
    return { headers, through };
  };
  const close = async () => {
    const dispatcher = await pool.catch(() => undefined);
    await dispatcher?.destroy();
  };
  return { forUrl, close };
}
