import { z } from "zod";
import { writtenConfig } from "./schema.ts";

/** A part of a JSON Schema, with the keywords that are used here. */
interface Part {
  readonly type?: string | readonly string[];
  readonly enum?: readonly unknown[];
  readonly pattern?: string;
  readonly properties?: Readonly<Record<string, Part>>;
  readonly required?: readonly string[];
  readonly additionalProperties?: boolean | Part;
  readonly items?: Part;
  readonly anyOf?: readonly Part[];
  readonly [key: string]: unknown;
}

/**
 * The JSON Schema of `lightsout.yaml`, draft 7, for editors. It accepts every file that can be loaded, and rejects unknown keys, missing
 * keys and malformed values. Problems that involve more than one value are only found when the file is loaded.
 */
export function jsonSchema(): Part {
  const { $schema, ...made } = z.toJSONSchema(writtenConfig, { target: "draft-07", io: "input", override: inOneWord }) as Part;
  const { properties = {}, ...rest } = emptied(made);
  const { defaults = {}, machines = {}, pools = {} } = properties;
  return {
    $schema,
    title: "lightsout.yaml",
    description: "The configuration of Lightsout.",
    ...rest,
    properties: { ...properties, defaults: filledIn(defaults), pools: filledIn(pools), machines: byName(filledIn(machines)) },
  };
}

/** Allows two forms for a section that can also be written as one word. */
function inOneWord({ jsonSchema: part }: { jsonSchema: Record<string, unknown> }): void {
  const { inOneWord: word, default: usual, description, ...written } = part;
  if (word === undefined) return;
  for (const key of Object.keys(part)) delete part[key];
  Object.assign(part, { ...(description !== undefined && { description }), ...(usual !== undefined && { default: usual }) });
  part.anyOf = [word, written];
}

/** Allows optional keys without a value, which then have their default. */
function emptied(part: Part): Part {
  const { additionalProperties, anyOf, items, properties, required = [] } = part;
  const inside = (key: string, value: Part) => (required.includes(key) ? emptied(value) : orNothing(emptied(value)));
  return {
    ...part,
    ...(properties && { properties: Object.fromEntries(Object.entries(properties).map(([key, value]) => [key, inside(key, value)])) }),
    ...(typeof additionalProperties === "object" && { additionalProperties: orNothing(emptied(additionalProperties)) }),
    ...(items && { items: emptied(items) }),
    ...(anyOf && { anyOf: anyOf.map(emptied) }),
  };
}

const orNothing = (part: Part): Part => ({
  ...part,
  ...(part.type !== undefined && { type: [...new Set([part.type, "null"].flat())] }),
  ...(part.enum && { enum: [...part.enum, null] }),
  ...(part.anyOf && { anyOf: [...part.anyOf, { type: "null" }] }),
});

/** Allows `<name>`, `<rack>` and `<pool>` wherever a word can stand, except in the name and the pool themselves. */
function filledIn(part: Part): Part {
  const { additionalProperties, anyOf, items, pattern, properties } = part;
  const isWord = pattern !== undefined && new RegExp(pattern).test("name") && !new RegExp(pattern).test("<name>");
  const inside = ([key, value]: [string, Part]) => [key, key === "name" || key === "pool" ? value : filledIn(value)];
  return {
    ...part,
    ...(isWord && { pattern: `${pattern}|<(name|rack|pool)>` }),
    ...(properties && { properties: Object.fromEntries(Object.entries(properties).map(inside)) }),
    ...(typeof additionalProperties === "object" && { additionalProperties: filledIn(additionalProperties) }),
    ...(items && { items: filledIn(items) }),
    ...(anyOf && { anyOf: anyOf.map(filledIn) }),
  };
}

/** Allows machines as a list, as a map by name, or as the path of a CSV file. */
function byName({ default: usual, description, items = {}, ...list }: Part): Part {
  const { properties = {}, required = [], ...machine } = items;
  const { name = {} } = properties;
  return {
    description,
    default: usual,
    anyOf: [
      {
        type: ["object", "null"],
        propertyNames: { pattern: name.pattern },
        additionalProperties: orNothing({
          ...machine,
          properties: { ...properties, name: orNothing(name) },
          required: required.filter((key) => key !== "name"),
        }),
      },
      { ...list, items },
      { type: "string", pattern: "\\.([cC][sS][vV]|[tT][sS][vV]|[tT][xX][tT])$", examples: ["./machines.csv"] },
    ],
  };
}
