import { LightsoutError } from "../util/errors.ts";
import type { Json } from "../util/json.ts";
import { memoize } from "../util/memoize.ts";

/** Distinguishes what a site's workers wrote from what other programs wrote, by keys that only the workers have. */
export interface Signer {
  /** Identifies each key without revealing anything about it. The first key signs. */
  readonly fingerprints: readonly string[];
  sign(text: string): string;
  /** Whether one of the keys has signed exactly this text. */
  verify(text: string, signature: unknown): boolean;
}

/**
 * What the runtime needs from an event store: an append-only log with compare-and-set per subject, and small key-value buckets with
 * compare-and-set per key. Journals, claims, the ledger, incidents and reservations are built on these two in this folder, so a store
 * implements nothing more.
 *
 * Every write resolves only when it is durable. A refused write is a value, not an exception: it changed nothing. An exception means that
 * the result is unknown (the write may have happened).
 */
export interface EventStore {
  /** For people and `/healthz`: `"memory"`, `"embedded"`, `"nats"`. */
  readonly kind: string;
  readonly log: Log;
  readonly kv: Kv;
  /** Present if other programs may write into the store too. Then only events that a worker of the site has signed are accepted. */
  readonly signer?: Signer;
  health(): Promise<StoreHealth>;
  /** Whether the store is running out of space. */
  space?(): Promise<StoreSpace>;
  /** Resolves with the error after which the store accepts no write until it is opened again. */
  readonly failed?: Promise<Error>;
  /** Closes the store. Pending calls reject. */
  close(): Promise<void>;
}

export interface StoreHealth {
  readonly ok: boolean;
  /** One line for a person: the kind of store and its version, or what is wrong and what to do. */
  readonly detail: string;
}

/** A store with `low` space still accepts writes. `fix` says how to make room. */
export type StoreSpace = { readonly is: "enough" } | { readonly is: "low" | "full"; readonly detail: string; readonly fix: string };

/** The streams of a store. Each stream has its own increasing sequence. Retention is configured in the store. */
export const allStreams = ["events", "journal", "dead", "runs"] as const;
export type Stream = (typeof allStreams)[number];

/**
 * A subject inside a stream: tokens separated by dots, each already encoded (`encodeToken`).
 * In `read`, `follow` and `consume` a filter may use `*` (one token) and end in `>` (the rest).
 */
export type Subject = string;

export interface LogRecord {
  /** Position in the stream: starts at 1, increases, and is never reused. */
  readonly seq: number;
  readonly subject: Subject;
  /** When the store received it, milliseconds since the epoch, by the store's clock. */
  readonly time: number;
  readonly data: Json;
}

export type Appended =
  /** Stored. `duplicate`: a record with the same `id` was there already; `seq` is that record's. */
  | { readonly ok: true; readonly seq: number; readonly duplicate: boolean }
  /** Refused: the subject's last sequence was not the expected one. Nothing was written. */
  | { readonly ok: false };

export interface Log {
  /**
   * Appends durably. `expect`: the subject's last sequence must be this (0: the subject has no record). `id`: a second append with the same
   * id in the same stream writes nothing and returns `duplicate` (for at least two minutes; correctness must not depend on it).
   */
  append(stream: Stream, subject: Subject, data: Json, options?: { expect?: number; id?: string }): Promise<Appended>;
  /** Records that match a filter, after position `after` (default 0), in order, at most `limit` (default all). */
  read(stream: Stream, filter: Subject, options?: { after?: number; limit?: number }): Promise<LogRecord[]>;
  /** The last record of one exact subject. */
  last(stream: Stream, subject: Subject): Promise<LogRecord | undefined>;
  /** The stream's newest sequence, 0 if it has none. */
  position(stream: Stream): Promise<number>;
  /** The distinct subjects that match a filter. */
  subjects(stream: Stream, filter: Subject): Promise<Subject[]>;
  /**
   * Calls `onRecord` for every record after `after`, in order, once each, until stopped. Continues without a gap when the store restarts.
   * `onRecord` must not throw and is not awaited.
   */
  follow(stream: Stream, filter: Subject, after: number, onRecord: (record: LogRecord) => void): Promise<Stop>;
  /**
   * Consumes a stream from a durable position that all consumers with the same `name` share. Each record goes to one of them, and this one
   * gets at most `atOnce` at a time (default 1). When `handle` resolves, the record is settled. When `handle` rejects or the worker dies,
   * the record is delivered again, to any worker. A new name starts at the stream's first record.
   */
  consume(stream: Stream, filter: Subject, name: string, handle: (record: LogRecord) => Promise<void>, atOnce?: number): Promise<Stop>;
  /**
   * Removes all but the newest `keep` (default 0) records of one exact subject. Do not use it on a stream that is consumed at the same
   * time: after a purge, nats-server 2.9.10 skips the next record for a consumer that is still processing one.
   */
  purge(stream: Stream, subject: Subject, options?: { keep?: number }): Promise<void>;
  /** Removes every record before position `from`. Like `purge`, it must not be used on a stream that is consumed at the same time. */
  trim(stream: Stream, from: number): Promise<void>;
}

/** Ends a subscription; resolves when no further call will be made. */
export type Stop = () => Promise<void>;

/** The buckets a store keeps. */
export const allBuckets = [
  "claims",
  "ledger",
  "incidents",
  "reservations",
  "leases",
  "runs",
  "settings",
  "arms",
  "seen",
  "attention",
  "capacity",
  "messages",
  "sessions",
  "inventory",
  "outages",
  "crashes",
] as const;
export type Bucket = (typeof allBuckets)[number];

export interface KvEntry {
  readonly key: string;
  readonly value: Json;
  /** Increases with every write of this key; unique in the bucket's history. */
  readonly revision: number;
}

export interface Kv {
  get(bucket: Bucket, key: string): Promise<KvEntry | undefined>;
  /** Writes if the key is at `revision` (0: it must not exist). Returns the new revision, or `undefined` if the write was refused. */
  put(bucket: Bucket, key: string, value: Json, revision: number): Promise<number | undefined>;
  /** Deletes if the key is at `revision`. Returns false if the deletion was refused. */
  delete(bucket: Bucket, key: string, revision: number): Promise<boolean>;
  /**
   * The entries of a bucket. With `after`, only those with a higher revision, and without a gap: a reader that continues after the highest
   * revision it was given misses no entry. For that, an entry may show a lower revision than it has while many write.
   */
  list(bucket: Bucket, after?: number): Promise<KvEntry[]>;
  /** Calls `onChange` with every key that changes from now on. This is only a hint: read the key to get its value. */
  watch(bucket: Bucket, onChange: (key: string) => void): Promise<Stop>;
}

/** Encodes a text as one token of a subject or key. Letters, digits, `-` and `_` stay as they are; every other byte becomes `=XX`. */
export function encodeToken(text: string): string {
  if (text === "") return "=";
  if (/^[A-Za-z0-9_-]+$/.test(text)) return text;
  return text.replace(/[^A-Za-z0-9_-]+/g, escaped);
}

const escaped = memoize((text: string) => Buffer.from(text, "utf8").toString("hex").replace(/../g, "=$&"), 100);

/** The inverse of `encodeToken`. */
export function decodeToken(token: string): string {
  if (token === "=") return "";
  if (!token.includes("=")) return token;
  const bytes: number[] = [];
  for (let at = 0; at < token.length; at += 1) {
    if (token[at] === "=") {
      bytes.push(Number.parseInt(token.slice(at + 1, at + 3), 16));
      at += 2;
    } else bytes.push(token.charCodeAt(at));
  }
  return Buffer.from(bytes).toString("utf8");
}

/** Whether a subject or key consists of encoded tokens. */
export const isName = (name: string): boolean => /^[A-Za-z0-9_=-]+(\.[A-Za-z0-9_=-]+)*$/.test(name);

/** Throws if a token of a subject or key was not encoded, because a store could read it as a wildcard or as another name. */
export function checkName(name: string): void {
  if (isName(name)) return;
  throw new LightsoutError("LO_STORE_NAME", `${JSON.stringify(name)} is not a subject or key`, {
    hint: "Encode every token with encodeToken",
  });
}

/** Whether a filter may match more than one subject. */
export const hasWildcard = (filter: Subject): boolean => /(^|\.)[*>](\.|$)/.test(filter);

const tokensOf = memoize((filter: Subject): readonly string[] => filter.split("."), 100);

/** Whether `subject` matches `filter`. */
export function matches(filter: Subject, subject: Subject): boolean {
  if (filter === ">" || filter === subject) return true;
  const want = tokensOf(filter);
  const [first = ""] = want;
  if (first !== "*" && first !== ">" && !subject.startsWith(first)) return false;
  const have = subject.split(".");
  for (const [index, token] of want.entries()) {
    if (token === ">") return have.length > index;
    if (index >= have.length || (token !== "*" && token !== have[index])) return false;
  }
  return want.length === have.length;
}
