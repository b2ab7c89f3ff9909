import { LightsoutError } from "../util/errors.ts";
import type { Json } from "../util/json.ts";
import { shareReadings } from "../util/memoize.ts";
import type { Bucket, Kv, KvEntry } from "./store.ts";

/** A typed bucket of records changed by compare-and-set. */
export interface Records<Value> {
  get(key: string): Promise<{ readonly value: Value; readonly revision: number } | undefined>;
  all(): Promise<{ readonly key: string; readonly value: Value; readonly revision: number }[]>;
  /**
   * Replaces a record by the result of `change`, and retries while other writers interfere. If `change` returns `undefined`, the record
   * stays as it is; if it returns `null`, the record is deleted. Returns the value that is stored afterwards.
   */
  change(key: string, change: (now: Value | undefined) => Value | null | undefined): Promise<Value | undefined>;
}

const attempts = 64;

/** The records of one bucket. The runtime wrote them, so their shape is trusted. */
export function createRecords<Value>(kv: Kv, bucket: Bucket): Records<Value> {
  const get = (key: string) => kv.get(bucket, key) as ReturnType<Records<Value>["get"]>;
  return {
    get,
    all: () => kv.list(bucket) as ReturnType<Records<Value>["all"]>,
    async change(key, change) {
      for (let attempt = 0; attempt < attempts; attempt += 1) {
        const now = await get(key);
        const next = change(now?.value);
        if (next === undefined) return now?.value;
        if (next === null) {
          if (!now || (await kv.delete(bucket, key, now.revision))) return undefined;
        } else if ((await kv.put(bucket, key, next as unknown as Json, now?.revision ?? 0)) !== undefined) return next;
      }
      throw new LightsoutError("LO_CONTENTION", `${bucket}/${key} could not be changed: too many writers at once`);
    },
  };
}

/**
 * Returns a function that reads what was written to a bucket since its last call, and adds it to an index. Unlike the fleet picture, the
 * index misses no entry that is in the store. It may still hold deleted ones, so it is sometimes made anew from the whole bucket.
 */
export function followBucket<Index>(
  kv: Kv,
  bucket: Bucket,
  empty: () => Index,
  add: (index: Index, entry: KvEntry) => void,
): () => Promise<Index> {
  let index = empty();
  let newest = 0;
  /** A reading of the whole bucket that found n entries is followed by at most n readings of changes. */
  let untilWhole = 0;
  return shareReadings(async () => {
    // The newest known entry is asked for again. If nothing is that new, the bucket may have been created again, with lower revisions.
    let entries = untilWhole > 0 ? await kv.list(bucket, newest - 1) : [];
    if (entries.length > 0) untilWhole -= 1;
    else {
      entries = await kv.list(bucket, 0);
      [index, newest, untilWhole] = [empty(), 0, entries.length];
    }
    for (const entry of entries) {
      newest = Math.max(newest, entry.revision);
      add(index, entry);
    }
    return index;
  });
}
