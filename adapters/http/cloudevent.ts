import { z } from "zod";
import type { EventDefinition } from "#events";
import { parseBody } from "./body.ts";
import { structuredData } from "./cloudevent-data.ts";
import { ProblemError } from "./problem.ts";

/** An event as its sender describes it. */
export interface Message {
  readonly type: string;
  readonly data: unknown;
  readonly id?: string | undefined;
  /** Default `lightsout/http`. A CloudEvents producer's source is prefixed with `lightsout/http/`. */
  readonly source?: string;
  readonly time?: string | undefined;
  /** The id of the event that this one repeats. */
  readonly cause?: string;
  /** The sender has chosen the type, so it may be a site's own. Other routes mean a built-in event. */
  readonly isByName?: boolean;
}

/**
 * Ids and sources become part of the store's keys and headers, so each must be one line of well-formed text, at most 256 characters long.
 */
const line = z
  .string()
  .min(1)
  .max(256)
  // biome-ignore lint/suspicious/noControlCharactersInRegex: the pattern rejects control characters.
  .regex(/^[^\u0000-\u001f\u007f-\u009f]*$/, "must be one line of text")
  .refine((text) => text.isWellFormed(), "must be valid Unicode")
  .meta({ examples: ["2026-01-01-gpu-02"] });
const type = z.string().min(1).max(256);
const plain = z.strictObject({ type, data: z.unknown().optional(), id: line.optional() });
const attributes = {
  specversion: z.literal("1.0"),
  id: line,
  source: line,
  type,
  time: z.iso.datetime({ offset: true }).optional(),
};
const envelope = z.looseObject({ ...attributes, time: attributes.time.nullable(), data: z.unknown().optional() });
const binary = z.object(attributes);

/**
 * The schemas of a request body that sends one of these events, by media type. They accept exactly what `readMessage` and the event's own
 * schema accept, except for `data_base64`.
 */
export function eventBodies(events: readonly EventDefinition[]): Readonly<Record<string, z.ZodType>> {
  const open = events.filter(({ origin }) => origin !== "internal");
  const each = (shape: z.ZodObject) =>
    z.xor(
      open.map(({ schema, type: name }) =>
        shape.extend({ type: z.literal(name), data: schema.safeParse({}).success ? schema.optional() : schema }),
      ),
    );
  return { "application/json": each(plain), "application/cloudevents+json": each(envelope) };
}

/** The headers that are read on every route that sends events. */
export const idempotency = z.strictObject({
  "Idempotency-Key": line.optional().describe("the event's id, if the body has none; a duplicate with the same id is ignored"),
});

/**
 * The event id from the `Idempotency-Key` header. Throws `LO_HTTP_INVALID` for a value that cannot be an id, even if the header is not
 * needed.
 */
export const headerId = (headers: Headers): string | undefined =>
  parseBody(idempotency, { "Idempotency-Key": headers.get("idempotency-key") ?? undefined })["Idempotency-Key"];

/**
 * Reads `{type, data, id?}`, a structured CloudEvent (`application/cloudevents+json`) or a binary one (`ce-*` headers), as defined in
 * CloudEvents 1.0.2 "HTTP protocol binding". A producer's source gets a prefix, so that its ids can only repeat its own events.
 */
export function readMessage(headers: Headers, body: unknown): Message {
  if (headers.has("ce-specversion")) {
    const given = Object.fromEntries(Object.keys(attributes).map((name) => [name, decode(headers.get(`ce-${name}`))]));
    return produced({ ...parseBody(binary, given), data: body });
  }
  const media = (headers.get("content-type") ?? "").toLowerCase();
  if (!media.startsWith("application/cloudevents+json")) {
    const { type, data = {}, id } = parseBody(plain, body);
    return { type, data, id };
  }
  const event = parseBody(envelope, body);
  const isAmbiguous = [event.data, event.data_base64].every((part) => part !== undefined && part !== null);
  const found = isAmbiguous ? { why: "the CloudEvent has both data and data_base64" } : structuredData(event);
  if ("why" in found) throw new ProblemError(422, "LO_HTTP_INVALID", found.why, { hint: "Send the event's data as JSON in data" });
  return produced({ ...event, time: event.time ?? undefined, data: found.data });
}

const produced = (event: z.output<typeof binary> & { data?: unknown }): Message => ({
  type: event.type,
  data: event.data ?? {},
  id: event.id,
  source: `lightsout/http/${event.source}`,
  time: event.time,
});

const decode = (value: string | null): string | undefined => {
  if (value === null) return undefined;
  try {
    return decodeURIComponent(value);
  } catch {
    return value;
  }
};
