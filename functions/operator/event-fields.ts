import { z } from "zod";
import type { FunctionView } from "#adapters/operator/port.ts";
import { type EventDefinition, isObject } from "#events";

type Fields = NonNullable<FunctionView["event"]>["fields"];

/** The JSON Schema of an event's data. It only documents the event, so it is empty if the schema cannot be converted. */
export function jsonSchemaOf({ schema }: EventDefinition): Readonly<Record<string, unknown>> {
  try {
    const { $schema: _, ...json } = z.toJSONSchema(schema, { io: "input", unrepresentable: "any" });
    return json;
  } catch {
    return {};
  }
}

/** The fields of an event's data, for a form. `undefined` if its schema names none. */
export function fieldsOf(event: EventDefinition): Fields {
  const { properties, required } = jsonSchemaOf(event);
  if (!isObject(properties)) return undefined;
  return Object.entries(properties).map(([name, property]) => {
    const { enum: values, type } = isObject(property) ? property : ({} as Readonly<Record<string, unknown>>);
    const choices = type === "boolean" ? [true, false] : values;
    return {
      name,
      required: Array.isArray(required) && required.includes(name),
      isText: type === "string",
      ...(Array.isArray(choices) && { choices: choices.map((one) => (type === "string" ? String(one) : JSON.stringify(one))) }),
    };
  });
}
