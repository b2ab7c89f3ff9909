import { z } from "zod";
import { like, path, Refused, secret, section, user, value } from "#adapters/values.ts";
import { present } from "#events";
import type { Secret } from "./secret.ts";

// Accepts the schemes in upper and lower case. JSON Schema patterns have no flag for this.
const url = /([Nn][Aa][Tt][Ss]|[Tt][Ll][Ss]|[Ww][Ss][Ss]?):\/\/[^\s@/,]+\/?/.source;
const server = value(
  "the URL of a NATS server, such as nats://10.0.10.5:4222",
  (given) => {
    const fix = "Write it like nats://10.0.10.5:4222 or tls://nats.lan:4222; write user and password under auth";
    const match = /^(nats|tls|ws|wss):\/\/([a-z0-9.-]+|\[[0-9a-f:.]+\])(:\d{1,5})?\/?$/i.exec(given);
    if (!match) return new Refused(given.includes("@") ? "contains a user or a password" : "is not the URL of a NATS server", fix);
    const port = match[3] ?? ":4222";
    return Number(port.slice(1)) <= 65_535 ? `${match[1]}://${match[2]}${port}`.toLowerCase() : new Refused("has an invalid port", fix);
  },
  like(new RegExp(`^${url}$`), "nats://10.0.10.5:4222"),
);

const auth = section({
  token: secret.optional().describe("Reference to a token."),
  user: user.optional().describe("The user name, or a reference to it; requires password."),
  password: secret.optional().describe("Reference to the user's password."),
  credentials: secret.optional().describe("Reference to the content of a credentials file."),
  nkey: secret.optional().describe("Reference to the seed of an nkey."),
});

/** The JSON Schema of URLs with commas. */
export const serverList: ReturnType<typeof like> = like(new RegExp(`^${url}(\\s*,\\s*${url})*$`), "nats://10.0.10.5:4222");

const nats = section({
  servers: z
    .preprocess((input) => (typeof input === "string" ? input.split(",") : input), z.array(server).min(1))
    .meta({ inOneWord: serverList, description: "URLs of the servers, as a list or comma-separated." }),
  replicas: value(
    "1, 3 or 5",
    (given): 1 | 3 | 5 | Refused => {
      const found = ([1, 3, 5] as const).find((count) => String(count) === given);
      return found ?? new Refused("is not a number of replicas", "Write 1, 3 or 5, and no more than there are servers");
    },
    { enum: [1, 3, 5, "1", "3", "5"] },
  )
    .optional()
    .describe("Replicas of each stream; default 3 if there are at least 3 servers, otherwise 1."),
  auth: auth.optional().describe("How to log in: a token, a user and a password, credentials, or an nkey."),
  eventKeys: z
    .array(secret)
    .min(1)
    .optional()
    .describe(
      "References to secrets known only to this site's Lightsout instances; the first one signs events. Default: the secret in auth.",
    ),
  tls: section({
    ca: path.optional().describe("PEM file with the servers' CA certificate."),
    cert: path.optional().describe("PEM file with the client certificate; requires key."),
    key: path.optional().describe("PEM file with the client certificate's private key."),
  })
    .optional()
    .describe("TLS to the servers."),
});

const connection = nats.pick({ servers: true, auth: true, tls: true });

/** The keys of any connection to NATS. */
export const connectionKeys = connection.shape;

/** Where NATS servers are, and how to log in. */
export type NatsConnection = Pick<NatsStoreConfig, "servers" | "auth" | "tls">;

/** How to log in to NATS. */
export type NatsAuth =
  | { readonly kind: "token"; readonly token: Secret }
  | { readonly kind: "password"; readonly user: string; readonly password: Secret }
  /** The content of a credentials file. */
  | { readonly kind: "credentials"; readonly credentials: Secret }
  /** The seed of an nkey. */
  | { readonly kind: "nkey"; readonly nkey: Secret };

export interface EmbeddedStoreConfig {
  readonly kind: "embedded";
  /** The SQLite file; absolute after loading. */
  readonly path: string;
}

export interface NatsStoreConfig {
  readonly kind: "nats";
  readonly servers: readonly string[];
  /** How many servers keep each stream. Default: 3 if there are at least 3 servers, else 1. */
  readonly replicas: 1 | 3 | 5;
  readonly auth?: NatsAuth;
  /** Keys for signing events. Default: the secret of the login. */
  readonly eventKeys?: readonly Secret[];
  readonly tls?: { readonly ca?: string; readonly cert?: string; readonly key?: string };
}

export type StoreConfig = EmbeddedStoreConfig | NatsStoreConfig;

/** `store`: `embedded: {path}`, `nats: {…}`, or in one word `embedded` or `nats://host:4222,…`. */
export const store = z
  .preprocess(
    spelledOut,
    section({
      embedded: section({ path: path.prefault("./lightsout.db").describe("The SQLite file.") })
        .optional()
        .describe("A local file, for a single Lightsout instance."),
      nats: nats.optional().describe("NATS JetStream, for any number of Lightsout instances."),
    }),
  )
  .meta({ inOneWord: { anyOf: [{ enum: ["embedded"] }, serverList] } })
  .transform((written, context): StoreConfig => {
    const refuse = (message: string, fix: string, at: string[] = []) => {
      context.addIssue({ code: "custom", message, params: { fix }, path: at, input: undefined });
      return z.NEVER;
    };
    if (!written.nats) return { kind: "embedded", path: written.embedded?.path ?? "./lightsout.db" };
    if (written.embedded) return refuse("Two stores are given", "Remove embedded or nats");
    const { servers, replicas, eventKeys } = written.nats;
    return {
      kind: "nats",
      ...readConnection(written.nats, (message, fix, key) => refuse(message, fix, ["nats", key])),
      replicas: replicas ?? (servers.length >= 3 ? 3 : 1),
      ...(eventKeys && { eventKeys }),
    };
  });

/** Checks that the keys of a connection fit together. */
export function readConnection(
  { auth: login, servers, tls }: z.output<typeof connection>,
  refuse: (message: string, fix: string, key: string) => never,
): NatsConnection {
  const found = login && natsAuth(login);
  if (typeof found === "string") return refuse(found, "Set one of: token, user and password, credentials, nkey", "auth");
  if (tls && (tls.cert === undefined) !== (tls.key === undefined))
    return refuse("cert and key must be set together", "Set both cert and key, or neither", "tls");
  return { servers, ...(found && { auth: found }), ...(tls && { tls: present(tls) }) };
}

function spelledOut(input: unknown): unknown {
  if (typeof input !== "string") return input;
  return input === "embedded" ? { embedded: {} } : { nats: { servers: input } };
}

function natsAuth({ token, user: name, password, credentials, nkey }: z.output<typeof auth>): NatsAuth | string {
  const ways: NatsAuth[] = [];
  if (token) ways.push({ kind: "token", token });
  if (credentials) ways.push({ kind: "credentials", credentials });
  if (nkey) ways.push({ kind: "nkey", nkey });
  if (name !== undefined && password) ways.push({ kind: "password", user: name, password });
  else if (name !== undefined || password) return "user and password must be set together";
  return ways.length === 1 && ways[0]
    ? ways[0]
    : ways.length === 0
      ? "No authentication method is set"
      : "More than one authentication method is set";
}
