import { z } from "zod";

/** The named response schemas of the OpenAPI document. */
export const components = new Map<string, z.ZodType>();

/** A type without `readonly`, and with optional fields marked by `maybe`. Two types are the same if their `Plain` types are. */
type Plain<T> = T extends readonly (infer Item)[]
  ? Plain<Item>[]
  : T extends object
    ? {
        -readonly [Key in keyof T]-?: Partial<Pick<T, Key>> extends Pick<T, Key>
          ? { maybe: Plain<Exclude<T[Key], undefined>> }
          : Plain<T[Key]>;
      }
    : T;

type Same<A, B> = [Plain<A>] extends [Plain<B>] ? ([Plain<B>] extends [Plain<A>] ? unknown : never) : never;

/** Gives a schema a name in the OpenAPI document. */
export function named<Schema extends z.ZodType>(id: string, schema: Schema): Schema {
  components.set(id, schema);
  return schema;
}

type DeepReadonly<T> = T extends readonly (infer Item)[]
  ? readonly DeepReadonly<Item>[]
  : T extends object
    ? { readonly [Key in keyof T]: DeepReadonly<T[Key]> }
    : T;

/** The type of the response that a schema describes. */
export type Infer<Schema extends z.ZodType> = DeepReadonly<z.output<Schema>>;

/** A schema whose output is the hand-written type itself, so that a response can contain any value of that type. */
type SchemaOf<Type, Schema> = z.ZodType<Type> & Pick<Schema, keyof Schema & ("shape" | "extend")>;

/**
 * The schema of a type that is written by hand, because it is public or belongs to another part. It compiles only if the schema has exactly
 * the fields of `Type`.
 */
export const checked =
  <Type>() =>
  <Schema extends z.ZodType>(schema: Schema & Same<Type, z.output<Schema>>): Schema =>
    schema;

/** Like `checked`, and gives the schema a name in the OpenAPI document. */
export const component =
  <Type>() =>
  <Schema extends z.ZodType>(id: string, schema: Schema & Same<Type, z.output<Schema>>): SchemaOf<Type, Schema> =>
    named<z.ZodType>(id, schema) as SchemaOf<Type, Schema>;

/** A list of objects with exactly these fields. */
export const rows = <Shape extends z.ZodRawShape>(shape: Shape) => z.array(z.strictObject(shape));
