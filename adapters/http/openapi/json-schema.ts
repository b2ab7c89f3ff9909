import { z } from "zod";
import { components } from "../../operator/schema/component.ts";

type JsonSchema = Readonly<Record<string, unknown>>;

/** The document's `components.schemas`. It grows with each schema that an operation refers to. */
export interface Schemas {
  /** A reference to the schema of a request. A schema that already has a name keeps it. */
  input(schema: z.ZodType, name: string): JsonSchema;
  /** A reference to the schema of a response. */
  output(schema: z.ZodType, name: string): JsonSchema;
  /** All schemas that were referred to, directly or by another schema. */
  components(): Readonly<Record<string, JsonSchema>>;
}

type Io = "input" | "output";

const place = (id: string) => `#/components/schemas/${id}`;

/** A schema without a name, for a parameter. */
export function inlineSchema(schema: z.core.$ZodType): JsonSchema {
  const { $schema: _, ...rest } = z.toJSONSchema(schema, { io: "input", unrepresentable: "any" });
  return rest;
}

export function createSchemas(): Schemas {
  const registries = { input: z.registry<{ id: string }>(), output: z.registry<{ id: string }>() };
  for (const [id, schema] of components) registries.output.add(schema, { id });
  const request =
    (io: Io): Schemas[Io] =>
    (schema, name) => {
      const id = registries[io].get(schema)?.id ?? name;
      registries[io].add(schema, { id });
      return { $ref: place(id) };
    };
  return {
    input: request("input"),
    output: request("output"),
    components: () => ({ ...convert(registries.output, "output"), ...convert(registries.input, "input") }),
  };
}

/** Converts schemas to JSON Schema 2020-12, which OpenAPI 3.1 uses. What JSON Schema cannot express accepts any value. */
function convert(registry: z.core.$ZodRegistry<{ id: string }>, io: Io): Record<string, JsonSchema> {
  const { schemas } = z.toJSONSchema(registry, { io, unrepresentable: "any", uri: place });
  // zod puts the parts of self-referencing schemas under `__shared`, with references that are not valid in the document.
  const shared = io === "input" ? "SharedInput" : "SharedOutput";
  const text = JSON.stringify(schemas).replaceAll(`${place("__shared")}#/`, `${place(shared)}/`);
  return Object.fromEntries(
    Object.entries(JSON.parse(text) as Record<string, JsonSchema>).map(([id, { $id: _, $schema: __, ...rest }]) => [
      id === "__shared" ? shared : id,
      rest,
    ]),
  );
}
