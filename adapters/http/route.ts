import type { z } from "zod";
import { type Clock, createPause, type EventDefinition } from "#events";
import type { Note, OperatorApi, Role } from "../operator/port.ts";
import type { Triggers } from "../triggers/port.ts";
import type { Access } from "./access.ts";
import type { Caller } from "./auth.ts";
import type { Cookie } from "./browser.ts";
import type { ErrorGroup } from "./openapi/errors.ts";
import type { Streams } from "./stream.ts";

/** An authorised request for a route's handler, with the query and the body parsed by the route's schemas. */
export interface RouteRequest<Query = unknown, Body = unknown> {
  readonly operator: OperatorApi;
  readonly who: Caller;
  /** The client's address; behind a proxy, the proxy's. */
  readonly from: string;
  readonly cookie: Cookie;
  readonly access: Access;
  /** Writes to the audit log an action that sends no event, such as a login. */
  note(note: Note): void;
  readonly method: string;
  readonly url: string;
  readonly headers: Headers;
  /** A part of the path, decoded. */
  param(name: string): string;
  readonly query: Query;
  readonly body: Body;
  /** Reads the body as it was sent, for a route without a schema for it. */
  text(): Promise<string>;
  readonly triggers: Triggers;
  /** The bytes of a backup of the store, if it can have one. */
  readonly backup: (() => AsyncIterable<Uint8Array>) | undefined;
  readonly streams: Streams;
  readonly clock: Clock;
  /** The OpenAPI document of all routes. */
  document(): object;
}

/** The description of a route, for people and programs. It includes the required role, so that no route can lack one. */
export interface RouteSpec {
  /** The operation's name in generated clients. It never changes. */
  readonly id: string;
  readonly tag: "events" | "runs" | "machines" | "fleet" | "access" | "boot" | "health";
  readonly method: "GET" | "POST" | "DELETE";
  readonly path: string;
  /** The lowest role that may use the route; `nobody` also allows callers without a token. */
  readonly needs: Role | "nobody";
  /** What the route does, in one line. */
  readonly summary: string;
  /** Further details. */
  readonly notes?: string;
  /** The schemas of the path's parameters. A parameter without a schema accepts any text. */
  readonly params?: z.ZodObject;
  /** The query parameters. Any other name is refused, because a request with a misspelt `plan` must not act. */
  readonly query?: z.ZodObject;
  /** Another program chooses the query, so any is accepted. The handler reads it from `url`. */
  readonly anyQuery?: true;
  /** The headers that the handler reads itself. */
  readonly headers?: z.ZodObject;
  /** The schema of the body. Without a schema, no body is read. */
  readonly body?: z.ZodType;
  /** Replaces the usual limit for the size of `body`. */
  readonly bodyLimitBytes?: number;
  /** Schemas of the body by media type, for the document. They are more exact than `body`, because they depend on the known events. */
  readonly bodies?: (events: readonly EventDefinition[]) => Readonly<Record<string, z.ZodType>>;
  /** The schema of the JSON response, by status. */
  readonly responses: Readonly<Record<number, z.ZodType>>;
  /** The responses are streams of server-sent events, and `responses` describes each event's data. */
  readonly stream?: true;
  /** Its requests are left out of the log, where they would show the rhythm of typing. */
  readonly unlogged?: true;
  /** The media type of the responses, if it is not JSON. */
  readonly media?: string;
  /** Errors that this route can return, in addition to those that any request can get. */
  readonly errors?: readonly ErrorGroup[];
}

/** A route with its handler. */
export interface Route extends RouteSpec {
  handle(request: RouteRequest): Promise<Response>;
}

/** A route of the dashboard. It changes with the page, so the OpenAPI document leaves it out. */
export type PageRoute = Omit<Route, "id" | "tag" | "summary" | "responses">;

/** Declares a route. The types of the handler's query and body follow from the schemas. */
export function route<Query extends z.ZodObject = z.ZodObject, Body extends z.ZodType = z.ZodType>(
  spec: RouteSpec & {
    readonly query?: Query;
    readonly body?: Body;
    handle(request: RouteRequest<z.output<Query>, z.output<Body>>): Promise<Response>;
  },
): Route {
  // The server parses both with these very schemas before it calls the handler.
  return { ...spec, handle: (request) => spec.handle(request as RouteRequest<z.output<Query>, z.output<Body>>) };
}

/** A JSON response. */
export const json = (body: unknown, status = 200): Response => Response.json(body, { status });

/** How many items of a list are sent at a time. */
const perPart = 100;

/** The JSON response `{ ...rest, [name]: items }`. It is sent in parts, because encoding thousands of items at once would delay acts. */
export function jsonList(name: string, items: readonly unknown[], rest: object): Response {
  if (items.length <= perPart) return json({ ...rest, [name]: items });
  async function* parts() {
    const pause = createPause();
    yield Buffer.from(JSON.stringify({ ...rest, [name]: [] }).slice(0, -"]}".length));
    for (let at = 0; at < items.length; at += perPart) {
      const end = at + perPart < items.length ? "," : "]}";
      yield Buffer.from(JSON.stringify(items.slice(at, at + perPart)).slice(1, -1) + end);
      await pause();
    }
  }
  return new Response(ReadableStream.from(parts()), { headers: { "content-type": "application/json" } });
}
