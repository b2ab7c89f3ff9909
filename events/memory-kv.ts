import { isPlain, type Json } from "./json.ts";
import type { Bucket, Kv, KvEntry } from "./store.ts";
import { checkName } from "./store.ts";

/** What one bucket holds. */
export interface MemoryBucket {
  last: number;
  readonly entries: Map<string, KvEntry>;
  readonly watchers: Set<(key: string) => void>;
}

/** The buckets of a store in memory. */
export function memoryKv(bucketOf: (bucket: Bucket) => MemoryBucket): Kv {
  const changed = (bucket: MemoryBucket, key: string) => {
    for (const watcher of bucket.watchers) void Promise.resolve().then(() => bucket.watchers.has(watcher) && watcher(key));
  };
  return {
    async get(name, key) {
      return bucketOf(name).entries.get(key);
    },
    async put(name, key, value, revision) {
      const bucket = bucketOf(name);
      const before = bucket.entries.get(key);
      if (!before) checkName(key);
      if ((before?.revision ?? 0) !== revision) return undefined;
      bucket.last += 1;
      bucket.entries.set(key, Object.freeze({ key, value: written(value), revision: bucket.last }));
      changed(bucket, key);
      return bucket.last;
    },
    async delete(name, key, revision) {
      const bucket = bucketOf(name);
      if (revision === 0 || bucket.entries.get(key)?.revision !== revision) return false;
      bucket.last += 1;
      bucket.entries.delete(key);
      changed(bucket, key);
      return true;
    },
    async list(name) {
      return [...bucketOf(name).entries.values()];
    },
    async watch(name, onChange) {
      const { watchers } = bucketOf(name);
      const watcher = (key: string) => onChange(key);
      watchers.add(watcher);
      return async () => void watchers.delete(watcher);
    },
  };
}

/** A copy as it would be read back from a disk. It is frozen, so all readers can share it. */
export function written(value: Json): Json {
  return isFlat(value) ? Object.freeze({ ...value }) : frozen(JSON.parse(JSON.stringify(value)) as Json);
}

/** Whether the value is a plain object of texts and positive integers, which JSON does not change. Most writes are such heartbeats. */
function isFlat(value: Json): value is Readonly<Record<string, string | number>> {
  if (!isPlain(value)) return false;
  for (const key in value) {
    const part = value[key];
    if (typeof part !== "string" && !(typeof part === "number" && Number.isInteger(part) && part > 0)) return false;
  }
  return true;
}

function frozen(value: Json): Json {
  if (typeof value !== "object" || value === null) return value;
  for (const part of Object.values(value)) if (part !== undefined) frozen(part);
  return Object.freeze(value);
}
