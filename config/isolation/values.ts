// How values cross the bridge. Data is copied. Everything else becomes a stand-in, which is the original again when it is sent back.
import { TerminalError } from "#events/util/errors.ts";
import { isPlain } from "#events/util/json.ts";
import { classOf, createError } from "./error-classes.ts";

/** JSON in which an object with the key `$` stands for something that JSON lacks. */
export type Wire = unknown;

/** What the bridge provides for values that stay in their process. */
export interface Handles {
  /** Keeps an object for the other side, and returns its id. */
  share(value: object): number;
  sharePromise(promise: Promise<unknown>): number;
  shareSignal(signal: AbortSignal): number;
  /** The object that this side has shared under an id. */
  original(id: number): unknown;
  /** Notes that `standIn` stands for an object of the other side. */
  adopt<StandIn extends object>(id: number, standIn: StandIn): StandIn;
  adoptPromise(id: number): Promise<unknown>;
  adoptSignal(id: number): AbortSignal;
  /** The other side's id of a stand-in. */
  idOf(value: object): number | undefined;
  /** Calls a method of a stand-in's original, or with an empty key the original itself. Without `args`, reads the member. */
  call(standIn: object, key: string, args?: readonly unknown[]): unknown;
}

/** Values whose identity matters, such as permits. They cross as a kind and some other value. */
export interface SpecialValues {
  encode(value: object): readonly [kind: string, content: unknown] | undefined;
  decode(kind: string, content: unknown): unknown;
}

export interface Codec {
  encode(value: unknown): Wire;
  decode(wire: Wire): unknown;
}

/**
 * An object or array of which the other side needs only the JSON, such as a step's result. It is neither inspected nor copied on the way,
 * and is the original again when it is sent back.
 */
export class AsJson {
  readonly value: object;

  constructor(value: object) {
    this.value = value;
  }
}

/** The methods of the other side's iterator over a stream. */
export const streamMethods = { next: "@next", return: "@return" } as const;

type Member = readonly [key: string, kind: "value" | "method" | "getter", content: Wire, isEnumerable: boolean];
type Tagged = { readonly $: string; readonly id: number; readonly [field: string]: Wire };

/** What a journal would keep of a value. Instances may reach large or circular structures, such as sockets. */
function jsonCopy(read: () => unknown): unknown {
  try {
    return JSON.parse(JSON.stringify(read()));
  } catch {
    return undefined;
  }
}

/** The object's own members and those of its classes. */
function* membersOf(value: object): Generator<readonly [string, PropertyDescriptor]> {
  const seen = new Set<string>();
  for (let level = value; level && level !== Object.prototype; level = Object.getPrototypeOf(level)) {
    for (const [key, descriptor] of Object.entries(Object.getOwnPropertyDescriptors(level))) {
      const isInherited = level !== value;
      if (seen.has(key) || (isInherited && key in Object.prototype)) continue;
      seen.add(key);
      yield [key, isInherited ? { ...descriptor, enumerable: false } : descriptor];
    }
  }
}

function isData(value: object): value is Readonly<Record<string, unknown>> {
  if (!isPlain(value) && ![null, Object.prototype].includes(Object.getPrototypeOf(value))) return false;
  if (Symbol.asyncIterator in value) return false;
  for (const key in value) {
    const descriptor = Object.getOwnPropertyDescriptor(value, key);
    if (!descriptor || descriptor.get || typeof descriptor.value === "function") return false;
  }
  return true;
}

/** @param isServer only the child can wait for an answer, so only the server's getters stay live */
export function createCodec(handles: Handles, specials: SpecialValues, isServer: boolean): Codec {
  /** The objects around the value that is being encoded. */
  const around = new Set<unknown>();

  function encode(value: unknown): Wire {
    if (value === undefined || typeof value === "symbol") return { $: "undefined" };
    if (typeof value === "bigint" || (typeof value === "number" && !Number.isFinite(value)))
      return { $: typeof value, text: String(value) };
    if (value === null || (typeof value !== "object" && typeof value !== "function")) return value;
    if (around.has(value)) {
      if (value instanceof Error) return encode(undefined);
      throw new TerminalError("a value contains itself", { hint: "Return or pass only the fields that you need" });
    }
    around.add(value);
    try {
      return encodeObject(value);
    } finally {
      around.delete(value);
    }
  }

  /** Data that is JSON already is not copied, because it may be large. */
  function encodeObject(value: object): Wire {
    const isList = Array.isArray(value);
    if (handles.idOf(value) !== undefined || !(isList || isData(value))) return encodeOther(value);
    const fields = value as Record<string, Wire>;
    let encoded = fields;
    for (const key of isList ? value.keys() : Object.keys(value)) {
      const wire = encode(fields[key]);
      if (wire === fields[key]) continue;
      if (encoded === fields) encoded = (isList ? [...value] : { ...value }) as Record<string, Wire>;
      encoded[key] = wire;
    }
    return !isList && "$" in encoded ? { $: "data", entries: Object.entries(encoded) } : encoded;
  }

  function encodeOther(value: object): Wire {
    if (value instanceof AbortSignal && value.aborted) return { $: "aborted", reason: encode(value.reason) };
    const id = handles.idOf(value);
    if (id !== undefined) return { $: "original", id };
    if (value instanceof AsJson) return { $: "json", id: handles.share(value.value), value: value.value };
    const special = specials.encode(value);
    if (special) return { $: "special", kind: special[0], content: encode(special[1]) };
    if (value instanceof AbortSignal) return { $: "signal", id: handles.shareSignal(value) };
    if (value instanceof Promise) return { $: "promise", id: handles.sharePromise(value) };
    if (value instanceof Date) return { $: "date", time: encode(value.getTime()) };
    if (value instanceof Map || value instanceof Set) return { $: value instanceof Map ? "map" : "set", items: encode([...value]) };
    if (value instanceof Uint8Array) return { $: Buffer.isBuffer(value) ? "buffer" : "bytes", text: Buffer.from(value).toString("base64") };
    if (typeof value === "function") return { $: "function", id: handles.share(value) };
    if (value instanceof Error) return encodeError(value);
    const members = Array.from(membersOf(value), ([key, descriptor]) => encodeMember(value, key, descriptor));
    return { $: Symbol.asyncIterator in value ? "stream" : "object", id: handles.share(value), members };
  }

  function encodeMember(owner: object, key: string, { enumerable = false, get, value }: PropertyDescriptor): Member {
    if (get && isServer) return [key, "getter", null, enumerable];
    if (key === "toJSON") return [key, "value", encode(jsonCopy(() => owner)), enumerable];
    // The runtime guesses from an act's source text whether it awaits its gate.
    if (typeof value === "function") return [key, "method", key === "perform" ? String(value) : null, enumerable];
    const read = (): unknown => Reflect.get(owner, key);
    return [key, "value", encode(isPlain(owner) ? read() : jsonCopy(read)), enumerable];
  }

  function encodeError(error: Error): Wire {
    const keys = new Set(["name", "message", ...Object.getOwnPropertyNames(error)]);
    const members = Array.from(keys, (key): Member => {
      const read = (): unknown => Reflect.get(error, key);
      const isNested = (key === "cause" && error.cause !== error) || (key === "errors" && error instanceof AggregateError);
      return [key, "value", encode(isNested ? read() : jsonCopy(read)), Object.prototype.propertyIsEnumerable.call(error, key)];
    });
    return { $: "error", id: handles.share(error), class: classOf(error), members };
  }

  function decode(wire: Wire): unknown {
    if (typeof wire !== "object" || wire === null) return wire;
    if ("$" in wire) return decodeOther(wire as Tagged);
    const fields = wire as Record<string, unknown>;
    for (const key of Object.keys(fields)) fields[key] = decode(fields[key]);
    return fields;
  }

  function decodeOther(wire: Tagged): unknown {
    const { $: kind, id } = wire;
    const text = String(wire.text);
    switch (kind) {
      case "undefined":
        return undefined;
      case "number":
        return Number(text);
      case "bigint":
        return BigInt(text);
      case "data":
        return Object.fromEntries(decode(wire.entries) as [string, unknown][]);
      case "json":
        return handles.adopt(id, wire.value as object);
      case "date":
        return new Date(decode(wire.time) as number);
      case "map":
        return new Map(decode(wire.items) as [unknown, unknown][]);
      case "set":
        return new Set(decode(wire.items) as unknown[]);
      case "buffer":
        return Buffer.from(text, "base64");
      case "bytes":
        return new Uint8Array(Buffer.from(text, "base64"));
      case "original":
        return handles.original(id);
      case "special":
        return specials.decode(String(wire.kind), decode(wire.content));
      case "aborted":
        return AbortSignal.abort(decode(wire.reason));
      case "signal":
        return handles.adoptSignal(id);
      case "promise":
        return handles.adoptPromise(id);
      case "function": {
        const standIn = (...args: unknown[]): unknown => handles.call(standIn, "", args);
        return handles.adopt(id, standIn);
      }
      default: {
        const standIn = handles.adopt(id, kind === "error" ? createError(String(wire.class)) : {});
        for (const member of wire.members as Member[]) defineMember(standIn, member);
        return kind === "stream" ? withIterator(standIn) : standIn;
      }
    }
  }

  function defineMember(standIn: object, [key, kind, content, enumerable]: Member): void {
    const common = { enumerable, configurable: true };
    if (kind === "getter") return void Object.defineProperty(standIn, key, { ...common, get: () => handles.call(standIn, key) });
    const value = kind === "value" ? decode(content) : (...args: unknown[]): unknown => handles.call(standIn, key, args);
    if (kind === "method" && content !== null) Object.assign(value as object, { toString: () => content });
    Object.defineProperty(standIn, key, { ...common, writable: true, value: key === "toJSON" ? () => value : value });
  }

  function withIterator(standIn: object): object {
    const iterator = {
      next: async () => handles.call(standIn, streamMethods.next, []),
      return: async () => handles.call(standIn, streamMethods.return, []),
      [Symbol.asyncIterator]: (): object => iterator,
    };
    return Object.assign(standIn, { [Symbol.asyncIterator]: () => iterator });
  }

  return { encode, decode };
}
