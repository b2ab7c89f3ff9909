import { type JsonSchema, shapeOfSchema } from "./json-schema.ts";
import type { Part, Shape } from "./shape.ts";

type Content = Readonly<Record<string, { readonly schema: JsonSchema }>>;

interface Operation {
  readonly operationId: string;
  readonly "x-role": string;
  readonly parameters?: readonly { readonly name: string; readonly in: string; readonly required: boolean; readonly schema: JsonSchema }[];
  readonly requestBody?: { readonly content: Content };
  readonly responses: Readonly<Record<string, { readonly content: Content }>>;
}

export interface OpenApi {
  readonly paths: Readonly<Record<string, Readonly<Record<string, Operation>>>>;
  readonly components: { readonly schemas: Readonly<Record<string, JsonSchema>> };
}

const roles = ["nobody", "viewer", "operator", "admin"];

/** Describes each route: who may call it, its parameters and body, and its successful answers. Errors are all of one shape, `Problem`. */
export function describeRoutes({ components, paths }: OpenApi): Part {
  const gives: Record<string, Shape> = { Problem: "@Problem" };
  const takes: Record<string, Shape> = {};
  for (const [path, methods] of Object.entries(paths)) {
    for (const [method, operation] of Object.entries(methods)) {
      const route = `${method.toUpperCase()} ${path}`;
      const parameters = (operation.parameters ?? []).map((one) => [`${one.name}${one.required ? "" : "?"}`, shapeOfSchema(one.schema)]);
      gives[`${route} operationId`] = JSON.stringify(operation.operationId);
      takes[`${route} role`] = { or: roles.slice(roles.indexOf(operation["x-role"])).map((role) => JSON.stringify(role)) };
      takes[`${route} parameters`] = { has: Object.fromEntries(parameters) };
      for (const [media, { schema }] of Object.entries(operation.requestBody?.content ?? {}))
        takes[`${route} ${media}`] = shapeOfSchema(schema);
      for (const [status, { content }] of Object.entries(operation.responses).filter(([status]) => Number(status) < 400))
        for (const [media, { schema }] of Object.entries(content)) gives[`${route} ${status} ${media}`] = shapeOfSchema(schema);
    }
  }
  const shapes = Object.entries(components.schemas).map(([name, schema]) => [name, shapeOfSchema(schema)]);
  return { gives, takes, shapes: Object.fromEntries(shapes) };
}
