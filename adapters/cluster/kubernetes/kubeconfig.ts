import { X509Certificate } from "node:crypto";
import { readFileSync } from "node:fs";
import { dirname, resolve } from "node:path";
import { parse } from "yaml";
import { z } from "zod";
import { LightsoutError } from "#events";

/** Where the kubeconfig is: a file, or its text. `context` picks one of its contexts; default is its current one. */
export interface KubeconfigSource {
  readonly file?: string;
  readonly text?: string;
  readonly context?: string;
}

// The keys are those of client-go, tools/clientcmd/api/v1/types.go. kubectl writes `null` or "" for what is not set.
const text = z.string().nullish();
const list = <Item extends z.ZodType>(item: Item) => z.array(item).nullish();

const clusterKeys = z.object({
  server: z.url({ protocol: /^https?$/ }),
  "certificate-authority": text,
  "certificate-authority-data": text,
  "insecure-skip-tls-verify": z.boolean().nullish(),
  "tls-server-name": text,
  "proxy-url": z.url({ protocol: /^(https?|socks5)$/ }).nullish(),
});

const userKeys = z.object({
  "client-certificate": text,
  "client-certificate-data": text,
  "client-key": text,
  "client-key-data": text,
  token: text,
  tokenFile: text,
  username: text,
  password: text,
  as: text,
  "as-groups": list(z.string()),
  exec: z
    .object({
      apiVersion: z.string(),
      command: z.string(),
      args: list(z.string()),
      env: list(z.object({ name: z.string(), value: z.string() })),
      provideClusterInfo: z.boolean().nullish(),
    })
    .nullish(),
  "auth-provider": z.unknown().optional(),
});

/** A kubeconfig may hold many clusters and users. Only those of one context have to be valid. */
const named = list(z.looseObject({ name: z.coerce.string() }));
const documentKeys = z.object({ "current-context": z.coerce.string().optional(), contexts: named, clusters: named, users: named });
const contextKeys = z.object({ cluster: z.coerce.string(), user: z.coerce.string().optional() });

/** The cluster and the user of one context. */
export interface KubeContext {
  readonly cluster: z.output<typeof clusterKeys>;
  readonly user: z.output<typeof userKeys>;
  /** Relative paths begin here. */
  readonly folder: string;
}

/** Reads a kubeconfig. Throws `LO_CONFIG`. The error quotes no value of a user, because those are secrets. */
export function loadKubeconfig(source: KubeconfigSource): KubeContext {
  const document = documentKeys.safeParse(readDocument(source)).data ?? {};
  const name = source.context ?? document["current-context"] ?? "";
  const context = contextKeys.safeParse(find(document.contexts, name, "context")).data;
  if (!context && source.context !== undefined) throw unusable(source, `has no context ${name}`);
  const itsCluster = find(document.clusters, context?.cluster, "cluster");
  if (!itsCluster) throw unusable(source, `its context ${name} names no cluster`);

  const cluster = check(source, "cluster", clusterKeys, itsCluster);
  const user = check(source, "user", userKeys, find(document.users, context?.user, "user") ?? {});
  if (new URL(cluster.server).protocol === "http:" && !cluster["insecure-skip-tls-verify"])
    throw unusable(source, "its server has no TLS", "Use https://, or set insecure-skip-tls-verify: true");
  if (user["auth-provider"])
    throw unusable(
      source,
      "logs in with an auth-provider",
      "Use the account in deploy/kubernetes/rbac.yaml, or an exec plugin such as kubelogin",
    );
  return { cluster, user, folder: dirname(source.file ?? ".") };
}

const find = (entries: z.output<typeof named>, name: string | undefined, key: string): unknown =>
  entries?.find((entry) => entry.name === name)?.[key];

const unusable = ({ file = "the kubeconfig" }: KubeconfigSource, why: string, hint = "Check it with: kubectl config view") =>
  new LightsoutError("LO_CONFIG", `${file}: ${why}`, { hint });

function readDocument(source: KubeconfigSource): unknown {
  try {
    return parse(source.text ?? readFileSync(source.file ?? "", "utf8"), { logLevel: "error" });
  } catch (error) {
    // The parser's message quotes the line.
    const { code, syscall } = error as NodeJS.ErrnoException;
    const hint = code === "EACCES" ? "Allow the user that runs Lightsout to read it" : undefined;
    throw unusable(source, `cannot be read (${syscall ? code : "not a kubeconfig"})`, hint);
  }
}

function check<Keys extends z.ZodType>(source: KubeconfigSource, part: string, keys: Keys, value: unknown): z.output<Keys> {
  const checked = keys.safeParse(value);
  if (checked.success) return checked.data;
  throw unusable(source, `${[part, ...(checked.error.issues[0]?.path ?? [])].join(".")} is missing or not valid`);
}

/** Reads the certificates and the key of a context. Their files may be replaced at any time. */
export function readPems({ cluster, user, folder }: KubeContext): Record<"ca" | "cert" | "key", string | undefined> {
  const read = (data?: string | null, file?: string | null) => {
    if (data) return Buffer.from(data, "base64").toString("utf8");
    return file ? readFileSync(resolve(folder, file), "utf8") : undefined;
  };
  return {
    ca: read(cluster["certificate-authority-data"], cluster["certificate-authority"]),
    cert: read(user["client-certificate-data"], user["client-certificate"]),
    key: read(user["client-key-data"], user["client-key"]),
  };
}

/** How a kubeconfig logs in, and when the credential expires (milliseconds since the epoch), if that can be read. */
export interface KubeCredential {
  readonly kind: "certificate" | "token" | "program" | "password" | "none";
  readonly expiresAt?: number;
}

/** The credential of a kubeconfig. Runs no program and sends no request. Throws `LO_CONFIG`. */
export function credentialOf(source: KubeconfigSource): KubeCredential {
  const context = loadKubeconfig(source);
  const { exec, token, tokenFile, username } = context.user;
  const { cert } = readPems(context);
  if (cert) return { kind: "certificate", ...expiry(() => new X509Certificate(cert).validToDate.getTime()) };
  if (exec || tokenFile) return { kind: "program" };
  if (token) return { kind: "token", ...expiry(() => expiryOfToken(token)) };
  return { kind: username ? "password" : "none" };
}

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
