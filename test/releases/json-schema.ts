import { type Shape, unionOf } from "./shape.ts";

/** A JSON Schema, with the keywords that say what it allows. */
export interface JsonSchema {
  readonly $ref?: string;
  readonly type?: string | readonly string[];
  readonly const?: unknown;
  readonly enum?: readonly unknown[];
  readonly anyOf?: readonly JsonSchema[];
  readonly oneOf?: readonly JsonSchema[];
  readonly allOf?: readonly JsonSchema[];
  readonly items?: JsonSchema;
  readonly contentSchema?: JsonSchema;
  readonly properties?: Readonly<Record<string, JsonSchema>>;
  readonly required?: readonly string[];
  readonly additionalProperties?: boolean | JsonSchema;
  readonly [keyword: string]: unknown;
}

const limitsOfType: Readonly<Record<string, readonly string[]>> = {
  string: ["minLength", "maxLength", "format", "pattern"],
  number: ["minimum", "maximum", "exclusiveMinimum", "exclusiveMaximum"],
  integer: ["minimum", "maximum", "exclusiveMinimum", "exclusiveMaximum"],
  array: ["minItems", "maxItems"],
};

/** Describes what a JSON Schema allows. A reference keeps the last part of its path as its name. */
export function shapeOfSchema(schema: JsonSchema): Shape {
  if (schema.$ref) return `@${schema.$ref.split("/").at(-1)}`;
  if (schema.contentSchema) return shapeOfSchema(schema.contentSchema);
  const values = "const" in schema ? [schema.const] : schema.enum;
  if (values) return unionOf(values.map((value) => JSON.stringify(value)));
  const choices = schema.anyOf ?? schema.oneOf;
  if (choices && !schema.properties) return unionOf(choices.map(shapeOfSchema));
  if (schema.allOf && schema.type === undefined) return shapeOfSchema(Object.assign({}, ...schema.allOf));
  return schema.type === undefined ? "any" : unionOf([schema.type].flat().map((type) => shapeOfType(type, schema)));
}

function shapeOfType(type: string, schema: JsonSchema): Shape {
  if (type === "object") {
    const { additionalProperties: others, properties = {}, required = [] } = schema;
    const named = Object.entries(properties).map(([name, field]) => [required.includes(name) ? name : `${name}?`, shapeOfSchema(field)]);
    return { has: Object.fromEntries(typeof others === "object" ? [...named, ["*", shapeOfSchema(others)]] : named) };
  }
  const is: Shape = type === "array" ? { of: "Array", args: [shapeOfSchema(schema.items ?? {})] } : type;
  // A format stands for its pattern, and every integer has the limits of a safe one.
  const limits = (limitsOfType[type] ?? [])
    .filter(
      (name) => name in schema && !(name === "pattern" && schema.format) && Math.abs(Number(schema[name])) !== Number.MAX_SAFE_INTEGER,
    )
    .map((name) => [name, schema[name]]);
  return limits.length > 0 ? { is, limits: Object.fromEntries(limits) } : is;
}
