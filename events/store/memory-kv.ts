import { isPlain, type Json } from "../util/json.ts";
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
    async list(name, after = 0) {
      return [...bucketOf(name).entries.values()].filter(({ revision }) => revision > after);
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
  return plainCopy(value, 0) ?? frozen(JSON.parse(JSON.stringify(value)) as Json);
}

/** Deeper values may be circular, which `JSON.stringify` reports. */
const maxDepth = 32;

/** A frozen copy, made three times as fast as through JSON. `undefined` if JSON might change the value, as it does with NaN or a date. */
function plainCopy(value: unknown, depth: number): Json | undefined {
  if (typeof value === "string" || typeof value === "boolean" || value === null) return value;
  if (typeof value === "number") return Number.isFinite(value) && !Object.is(value, -0) ? value : undefined;
  if (depth > maxDepth) return undefined;
  if (Array.isArray(value)) {
    const items: Json[] = [];
    for (const item of value) {
      const copy = plainCopy(item, depth + 1);
      if (copy === undefined) return undefined;
      items.push(copy);
    }
    return Object.freeze(items);
  }
  if (!isPlain(value)) return undefined;
  const fields: Record<string, Json> = {};
  for (const key in value) {
    const field = value[key];
    if (field === undefined) continue;
    const copy = plainCopy(field, depth + 1);
    if (copy === undefined || key === "__proto__") return undefined;
    fields[key] = copy;
  }
  return Object.freeze(fields);
}

function frozen(value: Json): Json {
  if (typeof value !== "object" || value === null) return value;
  for (const part of Object.values(value)) if (part !== undefined) frozen(part);
  return Object.freeze(value);
}
