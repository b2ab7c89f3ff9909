import { DeviceError, explain, isObject } from "#events";
import { at, type Fields, fields, link, pathOf } from "../fields.ts";
import type { Recording, RecordingOptions } from "../port.ts";
import { type Client, isAboutResource } from "./client.ts";
import { pagesOf } from "./collection.ts";
import { accepted, objectOf } from "./reply.ts";
import { isLinkOnly } from "./resources.ts";
import { scrubbed } from "./scrub.ts";

/** The largest service that we know, that of a DGX H100, has 3,900 resources. */
const maxRequests = 5000;
const maxBytes = 64 * 2 ** 20;
/** So many members of a collection are read from each of its ends. Only logs have more. */
const membersPerEnd = 200;
/** After so many requests in a row without an answer, the BMC counts as gone. */
const maxSilences = 3;
/** The deepest nesting that is recorded. */
const maxDepth = 32;

const root = "/redfish/v1";
/** Parts of paths that are never asked for: they hold secrets, or are large and say nothing about the machine. */
const leftOut =
  /\/(Sessions|Roles|Bios|JsonSchemas|Schemas|SchemaStore|Registries|RegistryStore|TelemetryService|ResourceDirectory|FoD|Keys?|KeyService|SSE|[^/]*(Cert|Licen[cs]|SecureBoot|Security|Token|Truststore|LDAP|Directory|Kerberos|RADIUS|TACACS|Backup|Dump|HostLogger|Journal|attachment)[^/]*|[^/]*Attributes|Subscriptions(?=\/.))(\/|$)/i;
/** These are read only to learn the names that must be removed elsewhere. */
const onlyForNames = /\/AccountService(\/|$)|\/Accounts(\/|$)/i;
/** These are read last, so that the limits cost the least. */
const minor = /\/(Oem|Entries)\//i;

const missing: Fields = { error: { code: "Base.1.0.ResourceMissingAtURI", message: "The BMC answered 404." } };

/** A path as a recording spells it: decoded, and without a slash at its end. */
function keyOf(path: string): string {
  const plain = path.replace(/\/(\?|$)/, "$1");
  try {
    return decodeURIComponent(plain);
  } catch {
    return plain;
  }
}

/** Reads every resource that the service root leads to, with GET only, and removes what is private. */
export async function recordService(client: Client, { onProgress, secrets, names, signal }: RecordingOptions): Promise<Recording> {
  const bodies = new Map<string, Fields>();
  const found = new Set([root]);
  const queues = { first: [`${root}/`], last: [] as string[] };
  const unread: Recording["unread"][number][] = [];
  const spent = { requests: 0, bytes: 0, silences: 0 };
  const isSpent = () => spent.requests >= maxRequests || spent.bytes >= maxBytes;
  const waiting = () => queues.first.length + queues.last.length;

  const ask = async (path: string): Promise<Fields> => {
    const about = { target: client.machine, operation: `GET ${path}` };
    spent.requests += 1;
    onProgress({ read: spent.requests, left: waiting() });
    const systems = link(bodies.get(root), "Systems");
    const reply = await (systems === undefined ? client : client.withProof(systems)).poll(path, signal);
    spent.silences = 0;
    const body = reply.status === 404 && keyOf(path) !== root ? missing : objectOf(accepted(reply, { ...about, changes: false }), about);
    const kept = fields(shallow(body, maxDepth));
    spent.bytes += JSON.stringify(kept).length;
    bodies.set(keyOf(path), kept);
    return kept;
  };
  // Pages are found as the driver finds them, so that a replay has every page that the driver asks for.
  const paging: Client = {
    ...client,
    get: async (path) => {
      const body = bodies.get(keyOf(path)) ?? (isSpent() ? {} : await ask(path));
      return { body, reply: { status: 200, body, summary: "", header: () => undefined } };
    },
  };
  const follow = (paths: readonly string[]) => {
    for (const path of paths) {
      const key = keyOf(path);
      if (found.has(key) || !key.startsWith(`${root}/`) || leftOut.test(key.split("?")[0] ?? "")) continue;
      found.add(key);
      (minor.test(key) ? queues.last : queues.first).push(path);
    }
  };
  const visit = async (path: string) => {
    const { Members, ...rest } = await ask(path);
    follow(linksIn(rest));
    if (!Array.isArray(Members)) return;
    const members: Fields[] = [];
    try {
      for await (const page of pagesOf(paging, path, Number.POSITIVE_INFINITY, signal)) members.push(...page.map(asFields));
    } finally {
      // A log that includes its entries needs no request for each.
      const wanted = members.filter((member) => isLinkOnly(member) || !/\/Entries$/i.test(keyOf(path)));
      const ends = [...wanted.slice(0, membersPerEnd), ...wanted.slice(-membersPerEnd)];
      follow(ends.flatMap((member) => link(member) ?? []));
    }
  };

  while (waiting() > 0 && !isSpent()) {
    const path = queues.first.shift() ?? queues.last.shift() ?? root;
    try {
      await visit(path);
    } catch (error) {
      if (!isAboutResource(error)) spent.silences += 1;
      if (!(error instanceof DeviceError) || signal.aborted || keyOf(path) === root || spent.silences >= maxSilences) throw error;
      unread.push({ path: keyOf(path), why: explain(error) });
    }
  }
  const isKept = (path: string) => !onlyForNames.test(path);
  return { resources: scrubbed(bodies, isKept, { secrets, names }), unread, cutOff: waiting() };
}

const asFields = (value: unknown): Fields => fields(value);

/** A value without what is nested deeper than `depth`, so that it can be walked by recursion. */
export function shallow(value: unknown, depth: number): unknown {
  if (typeof value !== "object" || value === null) return value;
  if (depth === 0) return null;
  if (Array.isArray(value)) return value.map((item) => shallow(item, depth - 1));
  return Object.fromEntries(Object.entries(value).map(([key, item]) => [key, shallow(item, depth - 1)]));
}

/** The paths of all resources that a value links to. Targets of actions, streams and downloads are no such links. */
function linksIn(value: unknown): string[] {
  if (Array.isArray(value)) return value.flatMap(linksIn);
  if (!isObject(value)) return [];
  const own = ["@odata.id", "@Redfish.ActionInfo", "DataSourceUri"].flatMap((key) => pathOf(at(value, key)) ?? []);
  return [...own, ...Object.values(value).flatMap(linksIn)].filter((path) => !/\/Actions\//.test(path) || /ActionInfo\/?$/.test(path));
}
