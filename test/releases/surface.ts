import { join } from "node:path";
import { z } from "zod";
import type { EventDefinition, FunctionSpec } from "#events";
import { describeCommands } from "./commands.ts";
import { type JsonSchema, shapeOfSchema } from "./json-schema.ts";
import { describeMetrics } from "./metrics.ts";
import { describeRoutes } from "./openapi.ts";
import type { Part, Shape } from "./shape.ts";
import { describeExports } from "./types.ts";

/** Each part of what programs rely on, and how it is read from the checkout in `root`. */
export const parts = {
  exports: async (root) => describeExports(root),
  commands: async (root) => describeCommands((await load(root, "adapters/cli/mod.ts")).createCli),
  "exit-codes": async (root) => describeExitCodes((await load(root, "adapters/cli/mod.ts")).exitCodes),
  openapi: async (root) => describeRoutes(await printed(root, "openapi")),
  configuration: async (root) => describeKeys((await load(root, "config/schema/json.ts")).jsonSchema()),
  events: async (root) => describeEvents((await load(root, "events/mod.ts")).builtinEvents),
  functions: async (root) => describeFunctions(await (await load(root, "config/wire/functions.ts")).loadFunctions(undefined)),
  metrics: async (root) => describeMetrics((await load(root, "adapters/http/metrics.ts")).exposition),
} satisfies Record<string, (root: string) => Promise<Part>>;

export type PartName = keyof typeof parts;

const load = (root: string, file: string) => import(join(root, file));

async function printed(root: string, command: string) {
  const { createCli } = await load(root, "adapters/cli/mod.ts");
  const lines: string[] = [];
  const print = (line: string): void => void lines.push(line);
  await createCli({ out: print, err: print, env: {} }).run([command]);
  return JSON.parse(lines.join("\n"));
}

const giving = (entries: readonly (readonly [string, Shape])[]): Part => ({ gives: Object.fromEntries(entries), takes: {}, shapes: {} });

const describeExitCodes = (codes: Readonly<Record<string, { readonly code: number }>>): Part =>
  giving(Object.entries(codes).map(([name, { code }]) => [name, String(code)]));

const describeFunctions = (functions: readonly FunctionSpec[]): Part =>
  giving(functions.map(({ id, on }) => [id, { has: { on: JSON.stringify(on.type) } }]));

/** Machines, pools and defaults have the same keys, so every object that occurs twice is stored once. */
function describeKeys(schema: JsonSchema): Part {
  const whole = shapeOfSchema(schema);
  const counts = new Map<string, number>();
  const isObject = (value: unknown): value is object => typeof value === "object" && value !== null && "has" in value;
  JSON.stringify(whole, (_, value) => {
    if (isObject(value)) counts.set(JSON.stringify(value), (counts.get(JSON.stringify(value)) ?? 0) + 1);
    return value;
  });
  const names = new Map([...counts].filter(([, count]) => count > 1).map(([text], at) => [text, `~${at + 1}`]));
  const folded = (text: string): Shape =>
    JSON.parse(
      JSON.stringify(JSON.parse(text), (key, value) => {
        const name = key !== "" && isObject(value) && names.get(JSON.stringify(value));
        return name ? `@${name}` : value;
      }),
    );
  const shapes = Object.fromEntries([...names].map(([text, name]) => [name, folded(text)]));
  return { gives: {}, takes: { "lightsout.yaml": folded(JSON.stringify(whole)) }, shapes };
}

const origins = ["external", "operator", "internal"];

/** Programs send the data of events, and read it. A site's functions may emit internal events too. */
function describeEvents(events: readonly EventDefinition[]): Part {
  const dataOf = ({ schema }: EventDefinition, io: "input" | "output"): Shape =>
    shapeOfSchema(z.toJSONSchema(schema, { io, unrepresentable: "any" }) as JsonSchema);
  const takes = events.flatMap((event): [string, Shape][] => [
    [event.type, dataOf(event, "input")],
    [`${event.type} sender`, { or: origins.slice(origins.indexOf(event.origin)).map((origin) => JSON.stringify(origin)) }],
  ]);
  return { ...giving(events.map((event) => [event.type, dataOf(event, "output")])), takes: Object.fromEntries(takes) };
}
