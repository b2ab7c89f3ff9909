import type { Msg } from "@nats-io/transport-node";
import type { Json } from "#events";
import { decodeToken } from "#events";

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

const MAX_BYTES = 256 * 1024;

/**
 * Parses a message from another program: plain JSON on `<prefix>.<type>[.<key>]`, or a CloudEvent in either form of the NATS binding
 * (structured: `Content-Type: application/cloudevents+json`; binary: `ce-` headers). Never throws.
 * Source: CloudEvents 1.0.2, NATS protocol binding, §3.
 */
export function parseEnvelope(prefix: string, message: Pick<Msg, "subject" | "data" | "headers">): Parsed {
  if (message.data.length > MAX_BYTES) return { why: `the message has ${message.data.length} bytes; at most ${MAX_BYTES} are accepted` };
  let body: unknown;
  try {
    const text = new TextDecoder("utf-8", { fatal: true }).decode(message.data);
    body = text === "" ? {} : JSON.parse(text);
  } catch {
    return { why: "the message is not JSON" };
  }
  const headers = new Map((message.headers?.keys() ?? []).map((name) => [name.toLowerCase(), message.headers?.get(name) ?? ""]));
  if (/^application\/cloudevents/i.test(headers.get("content-type") ?? "")) return structured(body);
  if (headers.has("ce-specversion")) {
    return attributes((name) => unescaped(headers.get(`ce-${name}`)), body);
  }
  return plain(message.subject.slice(prefix.length + 1), body);
}

function plain(suffix: string, body: unknown): Parsed {
  const [type = "", ...key] = suffix.split(".").map(decodeToken);
  if (type === "") return { why: "the subject names no event type, and the message is not a CloudEvent" };
  return { envelope: { type, key: key.join("."), body: body as Json } };
}

function structured(body: unknown): Parsed {
  if (body === null || typeof body !== "object" || Array.isArray(body)) return { why: "the CloudEvent is not an object" };
  const event = body as Record<string, unknown>;
  return attributes((name) => event[name], event.data ?? {});
}

function attributes(of: (name: string) => unknown, data: unknown): Parsed {
  const [version, type, subject, source, id] = ["specversion", "type", "subject", "source", "id"].map(of);
  if (version !== "1.0") return { why: `the CloudEvent's specversion is ${JSON.stringify(version ?? null)}, must be "1.0"` };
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
