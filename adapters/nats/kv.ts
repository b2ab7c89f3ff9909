import type { StreamConfig } from "@nats-io/jetstream";
import { JetStreamApiError, StorageType } from "@nats-io/jetstream";
import type { KV } from "@nats-io/kv";
import { Kvm } from "@nats-io/kv";
import { allBuckets, type Bucket, checkName, type Json, type Kv, type KvEntry, listed, plural } from "#events";
import type { StoredMessage } from "./bulk.ts";
import { readBulk } from "./bulk.ts";
import { followStream } from "./follow.ts";
import type { Link } from "./link.ts";
import { CONFLICTS, encode, FEW, nextOf, subjectsOf } from "./log.ts";
import { bucketName } from "./names.ts";
import { checkServer, checkStream } from "./streams.ts";

/** How long the marker of a deleted key is kept for watchers, in milliseconds. */
const DELETION_KEPT = 60_000;
const AT_ONCE = 32;

/** Opens the site's buckets, creating those that are missing. */
export async function createKv(link: Link, site: string, replicas: number, note?: (warning: string) => void): Promise<Kv> {
  const opened = allBuckets.map(async (bucket) => [bucket, await openBucket(link, bucketName(site, bucket), replicas, note)] as const);
  const buckets: ReadonlyMap<Bucket, KV> = new Map(await Promise.all(opened));
  const kvOf = (bucket: Bucket): KV => {
    link.closing.throwIfAborted();
    const found = buckets.get(bucket);
    if (!found) throw new TypeError(`${String(bucket)} is not a bucket`);
    return found;
  };
  const stream = (bucket: Bucket) => `KV_${bucketName(site, bucket)}`;
  const subject = (bucket: Bucket, key: string) => `$KV.${bucketName(site, bucket)}.${key}`;

  const read = (bucket: Bucket, key: string) => link.request(`read ${bucket} ${key}`, () => kvOf(bucket).get(key), { repeatable: true });

  /** Runs a write that depends on a revision. Returns `undefined` if the server refused it. */
  async function guarded<T>(what: string, write: () => Promise<T>): Promise<T | undefined> {
    try {
      return await link.request(what, write, { expected: CONFLICTS });
    } catch (error) {
      if (error instanceof JetStreamApiError) return undefined;
      throw error;
    }
  }

  /** Removes the marker of a deleted key if it is old enough. */
  async function forget(bucket: Bucket, key: string, deletion: { revision: number; at: Date }): Promise<void> {
    if (link.clock.now() - deletion.at.getTime() <= DELETION_KEPT) return;
    // Only purge up to this revision. The key may have been created again in the meantime.
    const upTo = { filter: subject(bucket, key), seq: deletion.revision + 1 };
    await link.jsm.streams.purge(stream(bucket), upTo).catch(() => {});
  }

  async function live(bucket: Bucket, key: string): Promise<KvEntry | undefined> {
    const entry = await read(bucket, key);
    if (entry?.operation === "PUT") return { key, value: JSON.parse(entry.string()) as Json, revision: entry.revision };
    if (entry) await forget(bucket, key, { revision: entry.revision, at: entry.created });
    return undefined;
  }

  async function each(bucket: Bucket, keys: readonly string[]): Promise<KvEntry[]> {
    const entries: KvEntry[] = [];
    for (let at = 0; at < keys.length; at += AT_ONCE) {
      const some = await Promise.all(keys.slice(at, at + AT_ONCE).map((key) => live(bucket, key)));
      entries.push(...some.filter((entry) => entry !== undefined));
    }
    return entries;
  }

  /**
   * Reads entries in bulk, then the rest up to `last` from the leader, so that the result is at least as new as `last`. Keys that were
   * written again in the meantime are read one by one. If the bulk read stopped too early, all keys are read one by one.
   */
  async function many(bucket: Bucket, keys: readonly string[], last: number): Promise<KvEntry[]> {
    const filter = subject(bucket, ">");
    const newest = new Map<string, StoredMessage>();
    const keep = (message: StoredMessage) => void newest.set(message.subject.slice(filter.length - 1), message);
    let cursor = await readBulk(link, stream(bucket), filter, 0, Number.POSITIVE_INFINITY, keep);
    for (let asked = 0; cursor < last; asked += 1) {
      if (cursor === 0 || asked === FEW) return each(bucket, keys);
      const message = await nextOf(link, stream(bucket), filter, cursor + 1);
      if (!message) break;
      cursor = message.seq;
      keep(message);
    }
    const entries = await each(
      bucket,
      keys.filter((key) => !newest.has(key)),
    );
    return entriesOf(bucket, newest, entries);
  }

  async function all(bucket: Bucket): Promise<KvEntry[]> {
    const prefix = subject(bucket, "");
    const { subjects, last } = await subjectsOf(link, stream(bucket), `${prefix}>`);
    const keys = subjects.map((found) => found.slice(prefix.length));
    return keys.length > FEW ? many(bucket, keys, last) : each(bucket, keys);
  }

  /**
   * Reads what was written after a revision in the order of the stream, which leaves no gap. It must reach the end, because a key that is
   * written again moves there. If the writers are faster than that, it reads all keys instead. A consumer's count of pending messages cannot
   * show the end: it is sometimes 0 too early.
   */
  async function writtenAfter(bucket: Bucket, after: number): Promise<KvEntry[]> {
    const filter = subject(bucket, ">");
    const newest = new Map<string, StoredMessage>();
    const keep = (message: StoredMessage) => void newest.set(message.subject.slice(filter.length - 1), message);
    let cursor = after;
    for (let asked = 0; asked < 2 * FEW; asked += 1) {
      if (asked === FEW) cursor = await readBulk(link, stream(bucket), filter, cursor, Number.POSITIVE_INFINITY, keep);
      const message = await nextOf(link, stream(bucket), filter, cursor + 1);
      if (!message) return entriesOf(bucket, newest);
      cursor = message.seq;
      keep(message);
    }
    // Beyond the cursor there may be gaps, so the caller must continue from there.
    return (await all(bucket)).flatMap((entry) => (entry.revision > after ? { ...entry, revision: Math.min(entry.revision, cursor) } : []));
  }

  /** Adds the newest message of each key to `entries`, and sorts them by key. */
  async function entriesOf(bucket: Bucket, newest: ReadonlyMap<string, StoredMessage>, entries: KvEntry[] = []): Promise<KvEntry[]> {
    for (const [key, message] of newest) {
      const text = message.string();
      // The marker of a deleted key is empty. A value never is.
      if (text === "") await forget(bucket, key, { revision: message.seq, at: message.time });
      else entries.push({ key, value: JSON.parse(text) as Json, revision: message.seq });
    }
    return entries.toSorted((a, b) => (a.key < b.key ? -1 : 1));
  }

  return {
    async get(bucket, key) {
      const entry = await read(bucket, key);
      return entry?.operation === "PUT" ? { key, value: JSON.parse(entry.string()) as Json, revision: entry.revision } : undefined;
    },
    async put(bucket, key, value, revision) {
      checkName(key);
      const kv = kvOf(bucket);
      const payload = encode(link, `${bucket} ${key}`, value);
      return guarded(`write ${bucket} ${key}`, () => (revision === 0 ? kv.create(key, payload) : kv.update(key, payload, revision)));
    },
    async delete(bucket, key, revision) {
      const kv = kvOf(bucket);
      // For the client, 0 means "at any revision".
      if (revision <= 0) return false;
      const done = await guarded(`delete ${bucket} ${key}`, async () => {
        await kv.delete(key, { previousSeq: revision });
        return true;
      });
      return done ?? false;
    },
    async list(bucket, after) {
      kvOf(bucket);
      return after === undefined ? all(bucket) : writtenAfter(bucket, after);
    },
    async watch(bucket, onChange) {
      kvOf(bucket);
      const name = stream(bucket);
      const prefix = subject(bucket, "");
      const info = await link.request(`watch ${bucket}`, () => link.jsm.streams.info(name), { repeatable: true });
      return followStream(link, name, `${prefix}>`, info.state.last_seq, (message) => onChange(message.subject.slice(prefix.length)));
    },
  };
}

/** Opens a bucket, and creates it if it is missing. */
export async function openBucket(link: Link, name: string, replicas: number, note?: (warning: string) => void): Promise<KV> {
  const options = { history: 1, replicas, allow_direct: false };
  const kv = await link.request(`open bucket ${name}`, () => new Kvm(link.js).create(name, { ...options }), { repeatable: true });
  const { config } = await link.request(`inspect bucket ${name}`, () => link.jsm.streams.info(`KV_${name}`), { repeatable: true });
  checkServer(link.where, link.nc.info?.version ?? "", config.num_replicas ?? 1);
  checkBucket(link.where, name, config, replicas);
  if (isInMemory(config)) note?.(`${link.where}: ${inMemory([name])}. ${moveToDisk}`);
  return kv;
}

/** Somebody has made such a bucket beforehand. It is used all the same, because a site may have been running on it for months. */
export const isInMemory = ({ storage }: StreamConfig): boolean => storage === StorageType.Memory;

/** What is wrong with buckets that are held in memory. */
export const inMemory = (names: readonly string[]): string =>
  `${listed(names)} ${plural(names.length, "is a bucket", "are buckets")} in memory: what Lightsout keeps there, such as holds and claims, is lost when the servers restart`;

export const moveToDisk = "Stop Lightsout, back the store up, delete its streams and buckets, and restore it (docs/how-to/backup.md)";

/** Throws `LO_STORE_CONFIG` if the stream of a bucket could lose data that must be kept. */
export function checkBucket(where: string, name: string, config: StreamConfig, replicas: number): void {
  checkStream(where, config, {
    name: `KV_${name}`,
    subjects: [`$KV.${name}.>`],
    retention: config.retention,
    storage: config.storage,
    max_msgs_per_subject: 1,
    max_age: 0,
    num_replicas: replicas,
  });
}
