/**
 * What a value may be. TypeScript types and JSON Schemas are both described in this form, so that one comparison serves both. A string is
 * a primitive (`string`), a literal (`"on"`, `3`), a type of another package (`AbortSignal`), `any`, or a reference (`@Step`).
 */
export type Shape = string | Union | Container | Bounded | Fields;

export interface Union {
  readonly or: readonly Shape[];
}

/** `Array`, `Promise`, a tuple and so on. */
export interface Container {
  readonly of: string;
  readonly args: readonly Shape[];
}

/** A string, number or array with the limits of a JSON Schema, such as `maximum` and `pattern`. */
export interface Bounded {
  readonly is: Shape;
  readonly limits: Readonly<Record<string, number | string>>;
}

/** An object, a function or a class. */
export interface Fields {
  /** The name of an optional field ends in `?`. `*` stands for any other name. */
  readonly has?: Readonly<Record<string, Shape>>;
  readonly call?: Call;
  readonly new?: Call;
}

export interface Call {
  readonly takes: readonly Shape[];
  /** How many arguments are required. */
  readonly needs: number;
  readonly gives: Shape;
}

/** One part of a release's surface. */
export interface Part {
  /** What programs get from Lightsout, by name. */
  readonly gives: Readonly<Record<string, Shape>>;
  /** What programs hand to Lightsout, by name. */
  readonly takes: Readonly<Record<string, Shape>>;
  /** What references stand for. */
  readonly shapes: Readonly<Record<string, Shape>>;
}

/** The shape that allows each of the given ones. */
export function unionOf(members: readonly Shape[]): Shape {
  const flat = members.flatMap((member) => (typeof member !== "string" && "or" in member ? member.or : [member]));
  const byText = new Map(flat.map((member) => [JSON.stringify(member), member]));
  if (byText.has('"true"') && byText.delete('"false"') && byText.delete('"true"')) byText.set('"boolean"', "boolean");
  const or = [...byText.keys()].sort().flatMap((text) => byText.get(text) ?? []);
  return or.length > 1 ? { or } : (or[0] ?? "never");
}
