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

/**
 * Names a response schema. It compiles only if the schema has exactly the fields of `Type`, so that the documentation always matches the
 * responses.
 */
export const component =
  <Type>() =>
  <Schema extends z.ZodType>(id: string, schema: Schema & Same<Type, z.output<Schema>>): Schema => {
    components.set(id, schema);
    return schema;
  };

/** A list of objects with exactly these fields. */
export const rows = <Shape extends z.ZodRawShape>(shape: Shape) => z.array(z.strictObject(shape));
