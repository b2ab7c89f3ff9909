import { X509Certificate } from "node:crypto";
import { dirname, resolve } from "node:path";
import { z } from "zod";
import { isObject, jsonOf, LightsoutError } from "#events";
import { FileError, orFileError } from "../../files/error.ts";
import { readTextSync } from "../../files/read.ts";
import { parseKubeconfig } from "./yaml.ts";

/** Where the kubeconfig is: a file, or its text. `context` picks one of its contexts; default is its current one. */
export interface KubeconfigSource {
  readonly file?: string;
  readonly text?: string;
  readonly context?: string;
  /** An exec plugin may use the terminal of this process, and has no timeout. */
  readonly hasTerminal?: boolean;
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
  "proxy-url": z
    .url({ protocol: /^(https?|socks5)$/ })
    .or(z.literal(""))
    .nullish(),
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
  "as-uid": text,
  "as-groups": list(z.string()),
  "as-user-extra": z.record(z.string(), z.array(z.string())).nullish(),
  exec: z
    .object({
      apiVersion: z.string(),
      command: z.string(),
      args: list(z.string()),
      env: list(z.object({ name: z.string(), value: z.string() })),
      provideClusterInfo: z.boolean().nullish(),
      interactiveMode: text,
    })
    .nullish(),
  "auth-provider": z.object({ config: z.record(z.string(), z.coerce.string().nullable()).nullish() }).nullish(),
});

/** A kubeconfig may hold many clusters and users. Only those of one context have to be valid. */
const named = list(z.looseObject({ name: z.coerce.string() }));
const reference = z.coerce.string().nullish();
const documentKeys = z.object({ "current-context": reference, contexts: named, clusters: named, users: named });
const contextKeys = z.object({ cluster: reference, user: reference });

/** The cluster and the user of one context. */
export interface KubeContext {
  readonly name: string;
  /** The names of all contexts in the kubeconfig. */
  readonly contexts: readonly string[];
  readonly cluster: z.output<typeof clusterKeys>;
  readonly user: z.output<typeof userKeys>;
  /** Relative paths begin here. */
  readonly folder: string;
  readonly hasTerminal?: boolean;
}

/** Reads a kubeconfig. Throws `LO_CONFIG`. The error quotes no value of a user, because those are secrets. */
export function loadKubeconfig(source: KubeconfigSource): KubeContext {
  const document = documentKeys.safeParse(readDocument(source)).data;
  if (!document) throw unusable(source, "is not a kubeconfig: it has no lists of contexts, clusters and users");
  const find = (key: "context" | "cluster" | "user", name: string | null | undefined) => {
    const [entry, second] = document[`${key}s`]?.filter((one) => one.name === name) ?? [];
    if (second) throw unusable(source, `has more than one ${key} ${name}`);
    return entry && (entry[key] ?? {});
  };
  const name = source.context ?? document["current-context"];
  if (!name) throw unusable(source, "has no current context", "Set cluster.context in lightsout.yaml, or run: kubectl config use-context");
  const context = contextKeys.safeParse(find("context", name)).data;
  if (!context) throw unusable(source, `has no context ${name}`);
  const [itsCluster, itsUser] = [find("cluster", context.cluster), find("user", context.user)];
  if (!itsCluster) throw unusable(source, `its context ${name} names no cluster`);
  if (!itsUser && context.user) throw unusable(source, `has no user ${context.user}`);

  const cluster = check(source, "cluster", clusterKeys, itsCluster);
  const user = check(source, "user", userKeys, itsUser ?? {});
  const hasTls = new URL(cluster.server).protocol === "https:";
  if (!hasTls && !cluster["insecure-skip-tls-verify"])
    throw unusable(source, "its server has no TLS", "Use https://, or set insecure-skip-tls-verify: true");
  const { hasTerminal = false } = source;
  const mistake = mistakeIn(cluster, user, hasTerminal);
  if (mistake) throw unusable(source, ...mistake);
  const contexts = document.contexts?.map((one) => one.name) ?? [];
  return { name, contexts, cluster, user: usedOf(user, hasTls), folder: dirname(source.file ?? "."), hasTerminal };
}

/**
 * The cluster of a kubeconfig; `undefined` if the file is missing or invalid, as before the cluster is created. That must not stop
 * Lightsout, and each call to the cluster reports it.
 */
export function clusterIfReadable(source: KubeconfigSource): KubeContext["cluster"] | undefined {
  try {
    return loadKubeconfig(source).cluster;
  } catch (error) {
    if (error instanceof LightsoutError) return undefined;
    throw error;
  }
}

type User = KubeContext["user"];

const hasCertificate = (user: User) => Boolean(user["client-certificate"] || user["client-certificate-data"]);

const hasOwnCredential = (user: User): boolean => Boolean(user.token || user.tokenFile || user.username || hasCertificate(user));

/** Finds settings that cannot work, or that would silently give less protection than their author meant. */
function mistakeIn(cluster: KubeContext["cluster"], user: User, hasTerminal: boolean): readonly [why: string, hint: string] | undefined {
  const useAccount = "Use the service account that `lightsout init --cluster` creates";
  if (cluster["insecure-skip-tls-verify"] && (cluster["certificate-authority"] || cluster["certificate-authority-data"]))
    return ["has both a certificate authority and insecure-skip-tls-verify", "Remove insecure-skip-tls-verify"];
  if (hasCertificate(user) && !user["client-key"] && !user["client-key-data"])
    return ["has no client key for its client certificate", "Set client-key or client-key-data"];
  if (!user.as && (user["as-uid"] || user["as-groups"]?.length || Object.keys(user["as-user-extra"] ?? {}).length > 0))
    return ["its impersonation needs `as`", "Set `as` to the user to impersonate"];
  const provider = user["auth-provider"];
  if (provider && !["id-token", "access-token", "refresh-token"].some((key) => provider.config?.[key]) && !hasOwnCredential(user))
    return ["its auth-provider has no id-token", `${useAccount}, or an exec plugin such as kubelogin`];
  const needsTerminal = user.exec?.interactiveMode === "Always" && !hasOwnCredential(user);
  return needsTerminal && !hasTerminal ? ["its exec plugin needs a terminal", useAccount] : undefined;
}

/** Like kubectl, sends no credential without TLS, and runs the exec plugin only if there is no other credential. */
function usedOf({ exec, ...user }: User, hasTls: boolean): User {
  if (!hasTls) return Object.fromEntries(Object.entries(user).filter(([key]) => key.startsWith("as")));
  return hasOwnCredential(user) ? user : { ...user, exec };
}

const unusable = ({ file = "the kubeconfig" }: KubeconfigSource, why: string, hint = "Check it with: kubectl config view") =>
  new LightsoutError("LO_CONFIG", `${file}: ${why}`, { hint });

export function readDocument(source: KubeconfigSource): unknown {
  const { file = "" } = source;
  const document = orFileError(() => parseKubeconfig(source.text ?? readTextSync(file, "login"), file));
  if (document instanceof FileError) throw unusable(source, document.reason, document.hint);
  if (document === undefined) throw unusable(source, "is empty", "Rerun the command that created the file, and check for errors");
  return document;
}

function check<Keys extends z.ZodType>(source: KubeconfigSource, part: string, keys: Keys, value: unknown): z.output<Keys> {
  const checked = keys.safeParse(value);
  if (checked.success) return checked.data;
  throw unusable(source, `${[part, ...(checked.error.issues[0]?.path ?? [])].join(".")} is missing or not valid`);
}

/** Reads a file that the kubeconfig names. Throws `LO_CONFIG`. */
export function readNamedFile({ folder }: KubeContext, name: string, kind: "certificate" | "secret"): string {
  const file = resolve(folder, name);
  const content = orFileError(() => readTextSync(file, kind));
  if (typeof content === "string") return content;
  throw new LightsoutError("LO_CONFIG", `${file}, referenced by the kubeconfig, ${content.reason}`, { hint: content.hint });
}

/** Reads the certificates and the key of a context. Their files may be replaced at any time. Throws `LO_CONFIG`. */
export function readPems(context: KubeContext): Record<"ca" | "cert" | "key", string | undefined> {
  const { cluster, user } = context;
  const read = (data?: string | null, file?: string | null) => {
    if (data) return Buffer.from(data, "base64").toString("utf8");
    return file ? readNamedFile(context, file, "certificate") : undefined;
  };
  const ca = read(cluster["certificate-authority-data"], cluster["certificate-authority"]);
  // With an empty text, Node would trust every public authority.
  if (ca !== undefined && !ca.includes("-----BEGIN ")) throw unusable({}, "its certificate authority holds no certificate");
  return {
    ca,
    cert: read(user["client-certificate-data"], user["client-certificate"]),
    key: read(user["client-key-data"], user["client-key"]),
  };
}

/** How a kubeconfig logs in, and when the credential expires (milliseconds since the epoch), if that can be read. */
export interface KubeCredential {
  readonly kind: "certificate" | "token" | "program" | "password" | "none";
  readonly expiresAt?: number;
  /** It is a token of Lightsout's own account. */
  readonly isOfAccount?: true;
}

/** The credential of a kubeconfig. Runs no program and sends no request. Throws `LO_CONFIG`. */
export function credentialOf(source: KubeconfigSource): KubeCredential {
  const context = loadKubeconfig(source);
  const { exec, tokenFile, username } = context.user;
  const provided = context.user["auth-provider"]?.config ?? {};
  const token = context.user.token || provided["id-token"] || provided["access-token"];
  const { cert } = readPems(context);
  if (cert) return { kind: "certificate", ...expiry(() => new X509Certificate(cert).validToDate.getTime()) };
  if (exec || tokenFile || provided["refresh-token"]) return { kind: "program" };
  if (token) return { kind: "token", ...expiry(() => expiryOfToken(token)), ...(isOfAccount(context) && { isOfAccount: true }) };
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

/** Tokens of service accounts and of OpenID Connect are JWTs, with the expiry in their middle part (RFC 7519 §4.1.4). `NaN` for others. */
export function expiryOfToken(token: string): number {
  const claims = claimsOfToken(token);
  return isObject(claims) ? Number(claims.exp) * 1000 : Number.NaN;
}

/** What a JWT says of itself. Nothing is verified. */
const claimsOfToken = (token: string): unknown => jsonOf(Buffer.from(token.split(".")[1] ?? "", "base64url").toString("utf8"));

/** The service account of `deploy/kubernetes/rbac.yaml`. */
export const account = { namespace: "kube-system", name: "lightsout" } as const;

/** Whether a kubeconfig logs in with a token of that account. */
export function isOfAccount({ user }: KubeContext): boolean {
  const claims = claimsOfToken(user.token ?? "");
  return isObject(claims) && claims.sub === `system:serviceaccount:${account.namespace}:${account.name}`;
}
