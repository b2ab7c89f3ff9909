import { hidden } from "#adapters/machineconfig/arguments.ts";
import { secret } from "#adapters/values.ts";
import type { Raw } from "../../schema/document.ts";
import { jsonSchema } from "../../schema/json.ts";
import { isReference } from "../../schema/secret.ts";
import type { Scrubber } from "../../scrubber.ts";

type Schema = ReturnType<typeof jsonSchema>;

/** Keys that take no secret by their type, but free-form values or half of a credential. */
const sensitive = /^(command|kernelArgs|extraKernelArgs|meta|options|data|condition|sha256|accessKey)$/;
const secretPattern = secret.meta()?.pattern;

const alternativesOf = (schema: Schema): Schema[] => [schema, ...(schema.anyOf ?? []).flatMap(alternativesOf)];

function schemaOfKey({ additionalProperties, properties = {} }: Schema, key: string): Schema[] {
  if (Object.hasOwn(properties, key)) return [properties[key] ?? {}];
  return typeof additionalProperties === "object" ? [additionalProperties] : [];
}

function accepts({ enum: words, pattern, type }: Schema, text: string): boolean {
  if (words) return words.map(String).includes(text);
  const types = [type].flat();
  if (/^\d{1,5}$/.test(text) && (types.includes("integer") || types.includes("number"))) return true;
  return types.includes("string") && new RegExp(pattern ?? "").test(text);
}

/**
 * The configuration as it is written, with only references and the values that the schema expects in their place. Anything else may be
 * a password under the wrong key. The scrubber learns what was hidden, because error messages quote it.
 */
export function maskConfig(written: Raw, scrubber: Scrubber): Raw {
  const mask = (raw: Raw, given: readonly Schema[]): Raw => {
    const schemas = given.flatMap(alternativesOf);
    if (raw === undefined) return raw;
    if (typeof raw === "string") return maskText(raw, schemas);
    if (Array.isArray(raw)) {
      const ofItems = schemas.flatMap(({ items }): Schema[] => (items ? [items] : []));
      return raw.map((item) => mask(item, ofItems));
    }
    const entries = Object.entries(raw).map(([key, item]) => {
      const ofKey = schemas.flatMap((schema) => schemaOfKey(schema, key));
      // YAML reads `{ password:abc }` as a key without a value.
      if (ofKey.length === 0 && item === undefined) scrubber.add(key);
      return [key, mask(item, sensitive.test(key) ? [] : ofKey)];
    });
    return Object.fromEntries(entries);
  };
  const maskText = (text: string, schemas: readonly Schema[]): string => {
    if (isReference(text)) return text;
    if (schemas.some(({ pattern }) => pattern === secretPattern)) scrubber.add(text);
    else if (schemas.some((schema) => accepts(schema, text))) return text;
    else scrubber.addText(text);
    return hidden;
  };
  return mask(written, [jsonSchema()]);
}
