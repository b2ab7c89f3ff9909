// Defines the bucket, the key and the type of a stored record in one place. Lightsout wrote the values, so their shape is trusted.
import type { Json } from "../util/json.ts";
import type { Mirrored } from "./mirror.ts";
import { createRecords } from "./records.ts";
import { type Bucket, decodeToken, type EventStore, encodeToken } from "./store.ts";

type Store = Pick<EventStore, "kv">;
/** `undefined` leaves the record as it is, and `null` deletes it. */
type Change<Value> = (now: Value | undefined) => Value | null | undefined;

interface Picture {
  records(bucket: Bucket): Promise<ReadonlyMap<string, Mirrored<unknown>>>;
}

declare const bucketName: unique symbol;

/** The fleet picture's copy of one bucket. Only the definitions of that bucket accept it. */
export type BucketCopy<Name extends Bucket> = ReadonlyMap<string, Mirrored<unknown>> & { readonly [bucketName]: Name };

export const bucketCopy = <Name extends Bucket>(picture: Picture, bucket: Name): Promise<BucketCopy<Name>> =>
  picture.records(bucket) as Promise<BucketCopy<Name>>;

/** A record that exists once for each machine. */
export interface MachineRecord<Value, Name extends Bucket = "seen"> {
  key(machine: string): string;
  isKey(key: string): boolean;
  /** The inverse of `key`. */
  machineOf(key: string): string;
  in(copy: BucketCopy<Name>, machine: string): Value | undefined;
  entryIn(copy: BucketCopy<Name>, machine: string): Mirrored<Value> | undefined;
  allIn(copy: BucketCopy<Name>): Value[];
  inPicture(picture: Picture, machine: string): Promise<Value | undefined>;
  get(store: Store, machine: string): Promise<Value | undefined>;
  entry(store: Store, machine: string): Promise<Omit<Mirrored<Value>, "key"> | undefined>;
  list(store: Store): Promise<{ readonly machine: string; readonly value: Value }[]>;
  /** One compare-and-set. Returns the new revision, or `undefined` if the record is not at `revision`. */
  put(store: Store, machine: string, value: Value, revision: number): Promise<number | undefined>;
  /** Like `Records.change`. */
  change(store: Store, machine: string, change: Change<Value>): Promise<Value | undefined>;
}

/** A record that exists once for the site. */
export interface SingleRecord<Value> {
  readonly key: string;
  inPicture(picture: Picture): Promise<Value | undefined>;
  get(store: Store): Promise<Value | undefined>;
  /** Like `Records.change`. */
  change(store: Store, change: Change<Value>): Promise<Value | undefined>;
}

interface Options {
  /** The record is written again and again although nothing has happened, so a write wakes no controller. */
  readonly isHeartbeat?: true;
}

const heartbeats: { readonly bucket: Bucket; readonly isKey: (key: string) => boolean }[] = [];

export const isHeartbeat = (bucket: Bucket, key: string): boolean => heartbeats.some((one) => one.bucket === bucket && one.isKey(key));

// Building and hashing a key takes longer than finding its record, so reads of the fleet picture keep their keys. They are kept in one
// table, with a row for each machine and a column for each prefix, which takes less memory than a map for each prefix.
const maxRows = 50_000;
const rows = new Map<string, number>();
const columns: string[][] = [];

function addRow(machine: string): number {
  if (rows.size >= maxRows) {
    rows.clear();
    for (const column of columns) column.length = 0;
  }
  rows.set(machine, rows.size);
  return rows.size - 1;
}

function keptKeys(prefix: string): (machine: string) => string {
  const column: string[] = [];
  columns.push(column);
  return (machine) => {
    const row = rows.get(machine) ?? addRow(machine);
    // `join` makes one flat string, whereas `+` also keeps a node that points to it.
    column[row] ??= [prefix, encodeToken(machine)].join("");
    return column[row];
  };
}

/** `encodeToken` for loops over the fleet: a machine's key in the buckets that use no prefix, such as the ledger. */
export const machineToken = keptKeys("");

/** @param prefix ends in a dot, or is empty. Encoded names contain no dots, so keys with different prefixes cannot collide. */
export function machineRecord<Value, Name extends Bucket = "seen">(
  bucket: Name,
  prefix: `${string}.` | "",
  options: Options = {},
): MachineRecord<Value, Name> {
  const key = (machine: string): string => `${prefix}${encodeToken(machine)}`;
  const keptKey = prefix === "" ? machineToken : keptKeys(prefix);
  const isKey = (other: string): boolean => (prefix === "" ? !other.includes(".") : other.startsWith(prefix));
  const machineOf = (other: string): string => decodeToken(other.slice(prefix.length));
  const entryIn = (copy: BucketCopy<Name>, machine: string) => copy.get(keptKey(machine)) as Mirrored<Value> | undefined;
  const entry = ({ kv }: Store, machine: string) => createRecords<Value>(kv, bucket).get(key(machine));
  if (options.isHeartbeat) heartbeats.push({ bucket, isKey });
  return {
    key,
    isKey,
    machineOf,
    in: (copy, machine) => entryIn(copy, machine)?.value,
    entryIn,
    allIn(copy) {
      const found: Value[] = [];
      for (const one of copy.values()) if (isKey(one.key)) found.push(one.value as Value);
      return found;
    },
    inPicture: async (picture, machine) => entryIn(await bucketCopy(picture, bucket), machine)?.value,
    get: async (store, machine) => (await entry(store, machine))?.value,
    entry,
    list: async ({ kv }) =>
      (await kv.list(bucket)).filter((one) => isKey(one.key)).map((one) => ({ machine: machineOf(one.key), value: one.value as Value })),
    put: ({ kv }, machine, value, revision) => kv.put(bucket, key(machine), value as Json, revision),
    change: ({ kv }, machine, change) => createRecords<Value>(kv, bucket).change(key(machine), change),
  };
}

export function singleRecord<Value>(bucket: Bucket, key: string, options: Options = {}): SingleRecord<Value> {
  if (options.isHeartbeat) heartbeats.push({ bucket, isKey: (other) => other === key });
  return {
    key,
    inPicture: async (picture) => (await picture.records(bucket)).get(key)?.value as Value | undefined,
    get: async ({ kv }) => (await createRecords<Value>(kv, bucket).get(key))?.value,
    change: ({ kv }, change) => createRecords<Value>(kv, bucket).change(key, change),
  };
}
