import { hash } from "node:crypto";
import { type Channel, channel } from "node:diagnostics_channel";
import type { z } from "zod";
import type { Json } from "../util/json.ts";

/**
 * Who may publish an event: `external` = any program that can reach Lightsout (NATS, alerts, webhooks), `operator` = an authenticated person, `internal`
 * = Lightsout itself. Events that order an act are `operator`. `external` events are only hints, which a function verifies by its own
 * observation.
 */
export type Origin = "external" | "operator" | "internal";

/** One kind of event: its name, schema, key and history. `Input` is its data before the schema has added defaults. */
export interface EventDefinition<Type extends string = string, Data = unknown, Input = unknown> {
  readonly type: Type;
  /** The current schema version. Stored events of older versions pass through `upcasters` when they are read. */
  readonly version: number;
  readonly origin: Origin;
  /** Events in the operators' lane are never queued behind others. */
  readonly lane: Lane;
  readonly schema: z.ZodType<Data, Input>;
  /** What the event is about, usually a machine: runs of one key see each other's events. */
  key(data: Data): string;
  /** Converters by schema version. Each one converts data of that version to the next. */
  readonly upcasters: Readonly<Record<number, (old: unknown) => unknown>>;
  /** Set for events that make Lightsout act on a machine: the machine's desired power once the event is accepted. */
  readonly intends: Intent | undefined;
  /** @deprecated Has no effect: no command to be on outlasts its run. */
  readonly isOneTime?: true;
  /** Set by `defineSchedule`. */
  readonly schedule?: { readonly cron: string; readonly timezone: string | undefined; readonly catchUpMs: number };
  /** Set by `defineCommand`. */
  readonly command?: ChatCommand;
  /** Set if the schema, key and upcasters are site code in another process. `schema` then only describes the data. */
  readonly remote?: RemoteEvent;
}

/** The data that a sender writes for an event. */
export type SentData<Data, Input> = NoInfer<unknown extends Input ? Data : Input>;

/** What is wrong with one field of an event's data. */
export interface DataIssue {
  readonly code?: string | undefined;
  readonly path: readonly PropertyKey[];
  readonly message: string;
  readonly keys?: readonly string[];
}

/** Valid data as its schema returns it, with its key, or what is wrong with the data. */
export type ParsedEvent<Data = unknown> = { readonly data: Data; readonly key: string } | { readonly issues: readonly DataIssue[] };

/** The code of an event definition in another process. Both methods throw `LO_FUNCTION_UNAVAILABLE` if that process cannot answer. */
export interface RemoteEvent {
  parse(data: unknown): Promise<ParsedEvent>;
  /** The data of a stored event in the present version of its schema. */
  upcast(event: StoredCloudEvent): Promise<{ readonly data: unknown } | { readonly unusable: string }>;
}

/** Publishes every definition that `defineEvent` creates, so that a site's events are known before a run waits for them. */
export const definedEvents: Channel = channel("lightsout:event-defined");

/** The call that has defined an event. Its arguments are checked later, and only if a site's function uses the event. */
export interface DeclaringCall {
  readonly name: "defineEvent" | "defineMachineEvent" | "defineSchedule" | "defineCommand";
  readonly args: readonly unknown[];
  /** Its stack has the caller's line. */
  readonly trace: Error;
}

/** The call behind each definition. */
export const declaringCalls: WeakMap<object, DeclaringCall> = new WeakMap();

/** Notes the call that has created a definition, and returns the definition. */
export function declaredBy<Definition extends object>(name: DeclaringCall["name"], args: readonly unknown[], made: Definition): Definition {
  declaringCalls.set(made, { name, args, trace: new Error() });
  return made;
}

export type SenderRole = "viewer" | "operator" | "admin";

/** A chat command that a site's function offers. */
export interface ChatCommand {
  readonly name: string;
  readonly role: SenderRole;
  readonly does: string;
  /** Its arguments for help, such as `<machine> [reason]`. */
  readonly takes: string;
  /** The fields of the event that its words fill, in order. */
  readonly args: readonly string[];
}

export type Lane = "op" | "std";
export type Intent = "on" | "off";

/**
 * Declares an event. The name is kebab-case and permanent.
 * @param details.origin default `internal`
 * @param details.version default 1; raise it with an upcaster from the version before
 * @example
 * const linkDown = defineEvent("link-down", {
 *   origin: "external",
 *   schema: z.strictObject({ machine: z.string().min(1) }),
 *   key: (data) => data.machine,
 * });
 */
export function defineEvent<const Type extends string, Schema extends z.ZodType>(
  type: Type,
  details: {
    schema: Schema;
    key: (data: z.output<Schema>) => string;
    origin?: Origin;
    lane?: Lane;
    version?: number;
    upcasters?: Readonly<Record<number, (old: unknown) => unknown>>;
    intends?: Intent;
    /** @deprecated Has no effect. */
    isOneTime?: true;
  },
): EventDefinition<Type, z.output<Schema>, z.input<Schema>> {
  const { schema, key, origin = "internal", version = 1, upcasters = {}, intends } = details;
  if (!/^[a-z][a-z0-9]*(-[a-z0-9]+)*$/.test(type)) throw new TypeError(`event type "${type}" is not kebab-case`);
  for (let old = 1; old < version; old += 1) {
    if (!upcasters[old]) throw new TypeError(`event ${type} is at version ${version} but has no upcaster from ${old}`);
  }
  const lane = details.lane ?? (origin === "operator" ? "op" : "std");
  const definition = {
    type,
    version,
    origin,
    lane,
    schema: schema as z.ZodType<z.output<Schema>, z.input<Schema>>,
    key,
    upcasters,
    intends,
  };
  definedEvents.publish(definition);
  return declaredBy("defineEvent", [type, details], definition);
}

/** A CloudEvents 1.0 envelope as Lightsout stores it. `lsversion` is the schema version of `data` (an extension attribute). */
export interface CloudEvent<Data = Json> {
  readonly specversion: "1.0";
  readonly id: string;
  readonly source: string;
  readonly type: string;
  /** The event's key. */
  readonly subject: string;
  readonly datacontenttype: "application/json";
  readonly lsversion: number;
  /** Optional and forgeable. Only shown, never used for decisions. */
  readonly time?: string;
  /** The name of the person or program that sent the event, set by the entry point that accepted it. */
  readonly lsactor?: string;
  /** On a site's own events: the role of `lsactor`, which limits what the event's functions may emit. */
  readonly lsrole?: SenderRole;
  /** The entry point that accepted the event, and its host: `http@rack-a`. Absent for Lightsout's own events. */
  readonly lsdoor?: string;
  /** The event that this one repeats (a replayed dead letter). */
  readonly lscause?: string;
  /** Whose event it is. Set only if a site's own event and a built-in one have this type. */
  readonly lsowner?: "site" | "lightsout";
  /** A program or a site's function decided on this event. It is no person's order, whoever `lsactor` names. */
  readonly lsauto?: true;
  /** With `lsauto`: the event carries out a plan that a person has approved, such as a rollout. */
  readonly lsapproved?: true;
  /** The functions whose runs have led to this event. */
  readonly lschain?: string;
  /** How many runs in quick succession have led to this event. */
  readonly lsdepth?: number;
  /** Set if `step.invoke` sent this event: how many such calls are nested. */
  readonly lsinvoked?: number;
  /** When the alert that this event reports started, by the sender's clock. It can only prevent a restart. */
  readonly lssince?: string;
  /** When the site's function that emitted this event last made a change of its own with `step.run`. */
  readonly lschanged?: string;
  /** The data has placeholders instead of secrets. Functions get it with the secrets. */
  readonly lsmasked?: true;
  readonly data: Data;
}

/** A stored event whose data type is not known at this point. */
export type StoredCloudEvent = CloudEvent<unknown>;

/** The sender of an event and its entry point, as they are recorded in journals. */
export const senderOf = ({ lsactor, lsauto, lschain, lsdoor, source }: CloudEvent<unknown>) => ({
  // A hook does not speak for the person whose command it reacts to.
  who: lsauto && lschain ? source : (lsactor ?? source),
  ...(lsdoor === undefined ? {} : { door: lsdoor }),
});

/** A short, stable id from the parts given: the same parts always give the same id. */
export function stableId(...parts: readonly (string | number)[]): string {
  return hash("sha256", JSON.stringify(parts), "hex").slice(0, 24);
}

/** An event as an entry point receives it. */
export interface Incoming {
  readonly type: string;
  readonly data: unknown;
  /** Whether the sender is authenticated. An operator may send more event types than an external sender. */
  readonly origin: Exclude<Origin, "internal">;
  readonly source: string;
  /** The entry point and its host, such as `http@rack-a`. Shown next to the name of the person who decided. */
  readonly ingress?: string;
  /** The authenticated sender. Ignored for external events. */
  readonly actor?: string;
  /** The role of the authenticated sender, if the event is the site's own. */
  readonly role?: SenderRole;
  /** The authenticated sender is a program, so the event is no person's order. */
  readonly isProgram?: boolean | undefined;
  /** The sender's id for the event. If an id is repeated, it is the same event. Default: a new id. */
  readonly id?: string;
  readonly time?: string;
  readonly cause?: string;
  /** When the alert that this event reports started, in milliseconds. */
  readonly since?: number | undefined;
  /** The built-in event is meant, even if a site's own event has this type. */
  readonly lsowner?: "lightsout";
}
