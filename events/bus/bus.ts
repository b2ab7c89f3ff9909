import {
  type CloudEvent,
  type DataIssue,
  type EventDefinition,
  type Origin,
  type ParsedEvent,
  type RemoteEvent,
  stableId,
} from "../catalogue/define-event.ts";
import { builtinEvents, byName, definitionOf, isEventOf, ownerOf, shadowsBuiltin } from "../catalogue/shadowing.ts";
import { type EventStore, encodeToken, type LogRecord, type Signer, type Stop } from "../store/store.ts";
import { jsonText } from "../util/deep-json.ts";
import { explain, LightsoutError } from "../util/errors.ts";
import { isObject, type Json } from "../util/json.ts";
import { nearest } from "../util/text/nearest.ts";
import type { Provenance } from "./chain.ts";
import { parseWithinLimits, whyTooDeep } from "./event-limits.ts";
import { createSecrets, type SiteSecrets, unsealedEvent } from "./secrets.ts";

/** A stored event: the envelope and its position. Only positions define the order of events. */
export interface StoredEvent<Data = unknown> {
  readonly position: number;
  /** When the store received it, by the store's clock. */
  readonly received: number;
  readonly event: CloudEvent<Data>;
}

/**
 * The events of one site. They are validated when they are published, and converted to the current schema version when they are read. If
 * other programs may write into the store too, events are signed, and an event without a valid signature is unusable for every reader.
 */
export interface Bus {
  /** Definitions by type. A site's own one shadows a built-in one. */
  readonly known: ReadonlyMap<string, EventDefinition>;
  /** The values of `known`, in a list that grows with it. */
  readonly definitions: readonly EventDefinition[];
  /** Makes a type known that a run waits for or emits. Returns the definition in force, which is the first of its type. */
  learn<Data>(definition: EventDefinition<string, Data>): EventDefinition<string, Data>;
  /** Stores one event durably. A repetition within two minutes is stored once. Throws `LO_EVENT_INVALID`. */
  publish<Data>(definition: EventDefinition<string, Data>, data: Data, about: EventAbout): Promise<StoredEvent<Data>>;
  /** Events of one type and key after a position, with their secrets. Unusable events are left out. */
  since<Data>(definition: EventDefinition<string, Data>, key: string, after: number): Promise<StoredEvent<Data>[]>;
  /** Calls `onEvent` with every event after `after`. */
  follow(after: number, onEvent: (event: StoredEvent) => void): Promise<Stop>;
  position(): Promise<number>;
  /** Reads a stored record. Returns the reason if the record is unusable. */
  read(record: LogRecord): StoredEvent | { readonly unusable: string };
  /** The event as it was stored, even if its type is no longer known; `undefined` if this site has not written it. */
  envelope(record: LogRecord): CloudEvent<unknown> | undefined;
}

export interface EventAbout {
  readonly id: string;
  readonly source: string;
  readonly actor?: string | undefined;
  readonly ingress?: string | undefined;
  readonly cause?: string | undefined;
  readonly time?: string | undefined;
  readonly provenance?: Provenance | undefined;
  /** The key from `validEvent`. With it, the data is not validated again. */
  readonly key?: string;
}

/** The subject under which the store keeps the events of one type and key. */
export const eventSubject = ({ lane, type }: Pick<EventDefinition, "lane" | "type">, key: string): string =>
  `${lane}.${type}.${encodeToken(key)}`;

/** Creates the bus of a store for the given event types. Two definitions of one type are an error, unless one is built in. */
export function createBus(store: EventStore, definitions: readonly EventDefinition[], secrets: SiteSecrets = createSecrets()): Bus {
  const known = new Map(byName(definitions));
  const list = [...known.values()];
  const { log, signer } = store;

  const verified = (record: LogRecord): { event: CloudEvent<unknown> } | { unusable: string } => {
    const stored = (record.data ?? {}) as unknown as CloudEvent<unknown>;
    if (typeof stored.type !== "string") return { unusable: "not an event envelope" };
    const event = unsignedEvent(signer, record) as CloudEvent<unknown> | undefined;
    return event ? { event } : { unusable: describeUnsigned(stored) };
  };
  const read = (record: LogRecord): StoredEvent | { unusable: string } => {
    const found = verified(record);
    if ("unusable" in found) return found;
    const { event } = found;
    const definition = definitionOf(known, event);
    if (!definition) return { unusable: `unknown event type "${event.type}"` };
    const tooDeep = whyTooDeep(event.data);
    if (tooDeep) return { unusable: `${event.type}: ${tooDeep}` };
    // The other process converts the data when a run gets it, so no reader of the store waits for site code.
    const data = definition.remote ? { data: event.data } : (event.lsmasked ? upcastSealed : upcast)(definition, event);
    if ("unusable" in data) return data;
    return { position: record.seq, received: record.time, event: { ...event, ...ownerOf(known, definition), data: data.data } };
  };
  /** A placeholder need not fit the schema. */
  const upcastSealed = (definition: EventDefinition, event: CloudEvent<unknown>): ReturnType<typeof upcast> => {
    try {
      const found = upcast(definition, unsealedEvent(secrets, event));
      return "unusable" in found ? secrets.mask(found) : { data: secrets.whole.seal(found.data) };
    } catch (error) {
      return { unusable: `${event.type}: ${explain(error)}` };
    }
  };

  return {
    known,
    definitions: list,
    learn<Data>(definition: EventDefinition<string, Data>) {
      const given = definition as unknown as EventDefinition;
      const found = known.get(given.type);
      // A site's code may pass a name in place of an event. That gets a warning, and must not enter the lists of events.
      if (!found && typeof given.type === "string") {
        known.set(given.type, given);
        list.push(given);
      }
      // A built-in name keeps its meaning until the next start, because all instances must agree on it.
      return found && shadowsBuiltin(found) === shadowsBuiltin(given) ? (found as unknown as typeof definition) : definition;
    },
    read,
    envelope(record) {
      const found = verified(record);
      return "event" in found ? found.event : undefined;
    },
    async publish(definition, data, about) {
      const { data: valid, key } = about.key === undefined ? await validEvent(definition, data) : { data, key: about.key };
      const sealed = builtinEvents.includes(definition as unknown as EventDefinition) ? valid : secrets.whole.seal(valid);
      const event: CloudEvent<typeof valid> = {
        specversion: "1.0",
        id: about.id,
        source: about.source,
        type: definition.type,
        subject: sealed === valid ? key : secrets.whole.mask(key),
        datacontenttype: "application/json",
        lsversion: definition.version,
        ...ownerOf(known, definition),
        ...(about.time === undefined ? {} : { time: about.time }),
        ...(about.actor === undefined ? {} : { lsactor: about.actor }),
        ...(about.ingress === undefined ? {} : { lsdoor: about.ingress }),
        ...(about.cause === undefined ? {} : { lscause: about.cause }),
        ...about.provenance,
        ...(sealed !== valid && { lsmasked: true }),
        data: sealed,
      };
      const at = eventSubject(definition, event.subject);
      const written = signedEvent(signer, { subject: at, data: event as unknown as Json });
      const appended = await log.append("events", at, written, { id: storedId(event, definition) });
      if (!appended.ok) throw new LightsoutError("LO_STORE", `event ${definition.type} was refused by the store`);
      return { position: appended.seq, received: 0, event };
    },
    async since<Data>(definition: EventDefinition<string, Data>, key: string, after: number) {
      const records = await log.read("events", eventSubject(definition, key), { after });
      const found = records.map(read).filter((item): item is StoredEvent => !("unusable" in item) && isEventOf(definition, item.event));
      const items = found.map((item) => (item.event.lsmasked ? { ...item, event: unsealedEvent(secrets, item.event) } : item));
      return (definition.remote ? await upcastRemotely(definition.remote, items) : items) as StoredEvent<Data>[];
    },
    follow: (after, onEvent) =>
      log.follow("events", ">", after, (record) => {
        const item = read(record);
        if (!("unusable" in item)) onEvent(item);
      }),
    position: () => log.position("events"),
  };
}

/**
 * The id by which the store drops a repetition. It includes type and subject, because a sender may reuse an id for another event,
 * which then takes effect and must be stored. Power orders are the exception: with a reused id they would get no run. So the store drops
 * them, and `sweepOrders` takes them out of the ledger.
 */
const storedId = ({ id, source, subject, type }: CloudEvent<unknown>, { intends }: Pick<EventDefinition, "intends">): string =>
  stableId(source, id, type, intends ? "" : subject);

/** Includes the subject, so that the signature is not valid for a copy of the event under another subject. */
const signedText = (subject: string, event: object): string => `${subject}\n${jsonText(event)}`;

/** An event as a store with this signer keeps it. */
export const signedEvent = (signer: Signer | undefined, { data, subject }: Pick<LogRecord, "data" | "subject">): Json =>
  signer && isObject(data) ? ({ ...data, lssignature: signer.sign(signedText(subject, data)) } as Json) : data;

/** A stored event without its signature. `undefined` if it needs a valid one and has none. */
export function unsignedEvent(signer: Signer | undefined, { data, subject }: Pick<LogRecord, "data" | "subject">): Json | undefined {
  if (!isObject(data)) return signer ? undefined : data;
  const { lssignature, ...event } = data;
  return !signer || signer.verify(signedText(subject, event), lssignature) ? (event as Json) : undefined;
}

/** Describes an event without a valid signature. Anybody may have written it, so its fields can have any type and length. */
function describeUnsigned({ type, subject, lsactor, source }: CloudEvent<unknown>): string {
  const [what, about, who] = [type, subject, lsactor ?? source].map((name: unknown) =>
    typeof name === "string" ? name.slice(0, 100) : "nobody",
  );
  return `${what} for ${about}, claimed to be from ${who}, has no valid signature: it was not sent by this site's API or one of its instances`;
}

/** Checks data against its event's schema. Throws `LO_EVENT_INVALID` if it exceeds the limits of events. */
export async function parseEvent<Data>(definition: EventDefinition<string, Data>, data: unknown): Promise<ParsedEvent<Data>> {
  if (definition.remote) return (await definition.remote.parse(data)) as ParsedEvent<Data>;
  const parsed = parseWithinLimits(definition, data);
  return parsed.success ? { data: parsed.data, key: definition.key(parsed.data) } : { issues: parsed.error.issues };
}

/** Data as its event's schema returns it, and its key. Throws `LO_EVENT_INVALID` if it does not fit the schema or the limits of events. */
export async function validEvent<Data>(definition: EventDefinition<string, Data>, data: unknown): Promise<{ data: Data; key: string }> {
  const parsed = await parseEvent(definition, data);
  if ("issues" in parsed) throw invalidEvent(definition.type, parsed.issues);
  return parsed;
}

async function upcastRemotely(remote: RemoteEvent, items: readonly StoredEvent[]): Promise<StoredEvent[]> {
  const usable: StoredEvent[] = [];
  for (const item of items) {
    const present = await remote.upcast(item.event);
    if ("data" in present) usable.push({ ...item, event: { ...item.event, ...present } });
  }
  return usable;
}

/** The data of a stored event in the present version of its schema. */
export function upcast(definition: EventDefinition, event: CloudEvent<unknown>): { data: unknown } | { unusable: string } {
  let data = event.data;
  if (event.lsversion > definition.version) {
    return {
      unusable: `${event.type} has schema version ${event.lsversion}, but this instance supports up to ${definition.version}. Upgrade Lightsout`,
    };
  }
  try {
    for (let version = event.lsversion; version < definition.version; version += 1) data = definition.upcasters[version]?.(data);
    const parsed = definition.schema.safeParse(data);
    return parsed.success ? { data: parsed.data } : { unusable: invalidEvent(event.type, parsed.error.issues).message };
  } catch (error) {
    return { unusable: `${event.type} version ${event.lsversion} cannot be read: ${String(error)}` };
  }
}

/** Creates the `LO_EVENT_UNKNOWN` error, which suggests the most similar of the `known` types. */
export function unknownEvent(type: string, known: Iterable<string>): LightsoutError {
  const types = [...known];
  // Most requests end in `-requested`, so people guess that name for the others too.
  const stem = type.replace(/-requested$/, "");
  const similar = types.includes(stem) ? [stem] : nearest(type, types);
  return new LightsoutError("LO_EVENT_UNKNOWN", `unknown event type "${type}"`, {
    hint: similar.length > 0 ? `Did you mean ${similar.join(" or ")}?` : "See docs/reference/events.md for the built-in event types",
  });
}

/** The event types that a sender of this origin may send. */
export const acceptedTypes = ({ known }: Pick<Bus, "known">, origin: Origin): string[] =>
  [...known.values()].filter((item) => item.origin === "external" || item.origin === origin).map((item) => item.type);

/** Creates the `LO_EVENT_INVALID` error for an event's data. The message names every invalid field and what is wrong with it. */
export function invalidEvent(type: string, issues: readonly DataIssue[]): LightsoutError {
  return new LightsoutError("LO_EVENT_INVALID", `${type}: ${issues.map(problemOf).join("; ")}`, {
    hint: "Correct these fields and send it again",
  });
}

function problemOf({ code, path, message, keys }: DataIssue): string {
  const field = path.join(".") || "data";
  if (code === "unrecognized_keys") return `unknown field ${(keys ?? []).join(", ")}`;
  if (/received undefined$/.test(message)) return `${field} is missing`;
  return `${field}: ${message}`;
}
