import { STATUS_CODES } from "node:http";
import { z } from "zod";
import type { EventDefinition } from "#events";
import type { RouteSpec } from "../route.ts";
import { type Codes, codesOf, errorGroups } from "./errors.ts";
import { inlineSchema, type Schemas } from "./json-schema.ts";

/** The body of an error response (RFC 9457), with a stable code and what to do next. */
const problem = z
  .strictObject({
    type: z.string(),
    title: z.string(),
    status: z.int(),
    code: z.string().regex(/^LO_[A-Z_]+$/),
    detail: z.string().describe("what failed, the affected object, and the observed value"),
    hint: z.string().optional().describe("the next thing to do"),
  })
  .describe("why the request failed");

/** One operation of the document: its request and every possible response. */
export function operationOf(spec: RouteSpec, events: readonly EventDefinition[], schemas: Schemas): object {
  const { responses, id, needs, notes, stream, summary, tag } = spec;
  const name = id.charAt(0).toUpperCase() + id.slice(1);
  const several = Object.keys(responses).length > 1;
  const good = Object.entries(responses).map(([status, schema]) => {
    const shape = schemas.output(schema, `${name}Answer${several ? status : ""}`);
    const content = stream
      ? { "text/event-stream": { schema: eventOf(shape, "Last-Event-ID" in (spec.headers?.shape ?? {})) } }
      : { [spec.media ?? "application/json"]: { schema: shape } };
    return [status, { description: meaning(status), content }] as const;
  });
  const bad = Object.entries(codesOf([always, ...needed(spec), ...(spec.errors ?? []).map((group) => errorGroups[group])]))
    .filter(([status]) => !(Number(status) in responses))
    .map(([status, codes]) => [status, problemOf(status, codes, schemas)] as const);
  return {
    operationId: id,
    tags: [tag],
    summary,
    ...(notes !== undefined && { description: notes }),
    "x-role": needs,
    ...(needs === "nobody" && { security: [{}, { token: [] }] }),
    ...parametersOf(spec),
    ...bodyOf(spec, events, schemas, name),
    responses: Object.fromEntries([...good, ...bad]),
  };
}

/**
 * The schema of one server-sent event. OpenAPI 3.1 cannot describe a sequence, and tools that support streams apply this schema to each
 * event.
 */
const eventOf = (data: object, isResumable: boolean) => ({
  type: "object",
  properties: {
    id: { type: "string", description: "Only in a stream that can be resumed." },
    event: { type: "string" },
    data: { type: "string", contentMediaType: "application/json", contentSchema: data },
  },
  required: [...(isResumable ? ["id"] : []), "event", "data"],
});

const meaning = (status: string): string => STATUS_CODES[status] ?? status;

/** Errors that any request can get. */
const always: Codes = {
  400: ["LO_HTTP_REQUEST", "LO_HTTP_QUERY"],
  403: ["LO_HTTP_ORIGIN"],
  421: ["LO_HTTP_HOST"],
  503: ["LO_HTTP_TIMEOUT", "LO_HTTP_FULL", "LO_STORE*", "LO_CONTENTION"],
};

const needed = ({ body, method, needs }: RouteSpec): readonly Codes[] => [
  needs === "nobody"
    ? {}
    : {
        401: ["LO_HTTP_UNAUTHORIZED", "LO_HTTP_EXPIRED"],
        ...(needs === "viewer" && method === "GET" ? {} : { 403: ["LO_HTTP_FORBIDDEN"] }),
      },
  body
    ? {
        400: ["LO_HTTP_JSON", "LO_HTTP_BODY"],
        413: ["LO_HTTP_TOO_LARGE"],
        415: ["LO_HTTP_MEDIA_TYPE"],
        422: ["LO_HTTP_INVALID"],
      }
    : {},
];

function problemOf(status: string, codes: readonly string[], schemas: Schemas): object {
  const known = codes.some((code) => code.endsWith("*"))
    ? { pattern: `^(${codes.map((code) => code.replace("*", "[A-Z_]*")).join("|")})$` }
    : { enum: codes };
  const schema = { allOf: [schemas.output(problem, "Problem")], properties: { status: { const: Number(status) }, code: known } };
  const headers = status === "401" && { headers: { "WWW-Authenticate": { required: true, schema: { type: "string" } } } };
  return {
    description: `${meaning(status)}: ${codes.map((code) => `\`${code}\``).join(", ")}`,
    ...headers,
    content: { "application/problem+json": { schema } },
  };
}

function parametersOf({ headers, params, path, query }: RouteSpec): object {
  const parts = [...path.matchAll(/:(\w+)/g)].map(([, part = ""]) => [part, params?.shape[part] ?? z.string().min(1)] as const);
  const of = (place: string, fields: readonly (readonly [string, z.core.$ZodType])[]) =>
    fields.map(([name, schema]) => {
      const { description, ...rest } = inlineSchema(schema);
      const required = !z.safeParse(schema, undefined).success;
      return { name, in: place, required, ...(description !== undefined && { description }), schema: rest };
    });
  const all = [
    ...of("path", parts),
    ...of("query", Object.entries(query?.shape ?? {})),
    ...of("header", Object.entries(headers?.shape ?? {})),
  ];
  return all.length > 0 ? { parameters: all } : {};
}

function bodyOf({ bodies, body }: RouteSpec, events: readonly EventDefinition[], schemas: Schemas, name: string): object {
  if (!body) return {};
  const contents = Object.entries(bodies?.(events) ?? { "application/json": body });
  if (bodies) for (const { origin, schema, type } of events) if (origin !== "internal") schemas.input(schema, `${type}.data`);
  const content = contents.map(([media, schema]) => {
    const kind = media === "application/json" ? "Body" : "CloudEvent";
    return [media, { schema: schemas.input(schema, name + kind) }] as const;
  });
  return { requestBody: { required: !contents.every(([, schema]) => schema.safeParse({}).success), content: Object.fromEntries(content) } };
}
