import type { Msg } from "@nats-io/transport-node";
import type { Json } from "#events";
import { builtinEvents, decodeToken, isObject } from "#events";
import { structuredData } from "../http/cloudevent-data.ts";

/** An event from another program: its type, its key and its data. */
export interface Envelope {
  readonly type: string;
  /** Usually a machine. Empty if none was named. */
  readonly key: string;
  readonly body: Json;
  /** The `source` and `id` of a CloudEvent; absent for plain JSON. Events with the same pair count once. */
  readonly origin?: { readonly source: string; readonly id: string };
}

export type Parsed = { readonly envelope: Envelope } | { readonly why: string };

/** What the tokens of a subject can name. A CloudEvent may be sent on a subject with other tokens, which are ignored. */
export interface SiteNames {
  isEventType(name: string): boolean;
  isMachine(name: string): boolean;
}

const anySite: SiteNames = { isEventType: (name) => builtinEvents.some(({ type }) => type === name), isMachine: (name) => name !== "" };

/** The event type and the key in a NATS subject. Either may be empty. */
type Address = Pick<Envelope, "key" | "type">;

const MAX_BYTES = 256 * 1024;

/**
 * Parses a message from another program: plain JSON on `<prefix>.<type>[.<key>]`, or a CloudEvent. Never throws.
 * The NATS binding 1.0.2 has no headers: the payload is the event. The draft 1.0.3 adds `Content-Type: application/cloudevents+json`, and
 * a binary form with `ce-` headers.
 */
export function parseEnvelope(prefix: string, message: Pick<Msg, "subject" | "data" | "headers">, names: SiteNames = anySite): Parsed {
  if (message.data.length > MAX_BYTES) return { why: `the message has ${message.data.length} bytes; at most ${MAX_BYTES} are accepted` };
  let body: unknown;
  try {
    const text = new TextDecoder("utf-8", { fatal: true }).decode(message.data);
    body = text === "" ? {} : JSON.parse(text);
  } catch {
    return { why: "the message is not JSON" };
  }
  const headers = new Map((message.headers?.keys() ?? []).map((name) => [name.toLowerCase(), message.headers?.get(name) ?? ""]));
  const [type = "", ...key] = message.subject
    .slice(prefix.length + 1)
    .split(".")
    .map(decodeToken);
  const address = { type, key: key.join(".") };
  const hasMediaType = /^application\/cloudevents/i.test(headers.get("content-type") ?? "");
  if (!hasMediaType && headers.has("ce-specversion")) {
    const binary = attributes((name) => unescaped(headers.get(`ce-${name}`)), body ?? {});
    return addressed(binary, address, names);
  }
  if (hasMediaType || isBareCloudEvent(body, address, names)) return addressed(structured(body), address, names);
  if (type === "") return { why: "the subject names no event type, and the message is not a CloudEvent" };
  return { envelope: { ...address, body: body as Json } };
}

/** A bridge may forward another system's CloudEvent as the data of a site's own event. That is plain JSON. */
function isBareCloudEvent(body: unknown, address: Address, { isEventType }: SiteNames): boolean {
  if (!isObject(body) || typeof body.specversion !== "string" || typeof body.type !== "string") return false;
  return isEventType(body.type) || !isEventType(address.type);
}

/** NATS permissions apply to subjects, so a CloudEvent must have the type and the machine that its NATS subject names. */
function addressed(parsed: Parsed, { key, type }: Address, { isEventType, isMachine }: SiteNames): Parsed {
  if ("why" in parsed) return parsed;
  const { envelope } = parsed;
  if (envelope.type !== type && isEventType(type))
    return { why: `the NATS subject names the event type ${type}, but the CloudEvent's type is ${envelope.type}` };
  if (!isMachine(key)) return parsed;
  if (envelope.key !== key && isMachine(envelope.key))
    return { why: `the NATS subject names ${key}, but the CloudEvent's subject names another machine` };
  return { envelope: { ...envelope, key } };
}

function structured(body: unknown): Parsed {
  if (!isObject(body)) return { why: "the CloudEvent is not an object" };
  const found = structuredData(body);
  return "why" in found ? found : attributes((name) => body[name] ?? undefined, found.data);
}

function attributes(of: (name: string) => unknown, data: unknown): Parsed {
  const [version, type, subject, source, id] = ["specversion", "type", "subject", "source", "id"].map(of);
  if (version !== "1.0")
    return {
      why: `the CloudEvent's specversion is ${typeof version === "object" ? "not a string" : JSON.stringify(version ?? null)}, must be "1.0"`,
    };
  if (typeof type !== "string" || type === "") return { why: "the CloudEvent has no type" };
  if (subject !== undefined && typeof subject !== "string") return { why: "the CloudEvent's subject is not a string" };
  const envelope = { type, key: subject ?? "", body: data as Json };
  if (typeof source !== "string" || typeof id !== "string" || source === "" || id === "")
    return { why: "the CloudEvent has no source or no id" };
  if (![source, id].every(isLine)) return { why: "the CloudEvent's source or id is not one line of at most 256 characters" };
  return { envelope: { ...envelope, origin: { source, id } } };
}

/** Sources and ids become part of headers and keys in the store. */
// biome-ignore lint/suspicious/noControlCharactersInRegex: the pattern looks for them.
const isLine = (text: string): boolean => text.length <= 256 && text.isWellFormed() && !/[\u0000-\u001f\u007f-\u009f]/.test(text);

/** Header values are percent-encoded where they are not plain ASCII. */
function unescaped(value: string | undefined): string | undefined {
  try {
    return value === undefined ? undefined : decodeURIComponent(value);
  } catch {
    return value;
  }
}
