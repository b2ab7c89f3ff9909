import { type Bucket, clearLeases, createMemoryStore, type Kv, type ReadableStore } from "#events";

/**
 * Keeps the workers' leases in memory, so that a renewal does not write to the disk. No other process can read the file while it is open,
 * and no lease outlives its process. Leases that an earlier release has left in the file are deleted.
 */
export async function withLeasesInMemory(store: ReadableStore): Promise<ReadableStore> {
  await clearLeases(store);
  const memory = createMemoryStore();
  const kvOf = (bucket: Bucket): Kv => (bucket === "leases" ? memory.kv : store.kv);
  return {
    ...store,
    kv: {
      get: (bucket, key) => kvOf(bucket).get(bucket, key),
      put: (bucket, key, value, revision) => kvOf(bucket).put(bucket, key, value, revision),
      delete: (bucket, key, revision) => kvOf(bucket).delete(bucket, key, revision),
      list: (bucket, after) => kvOf(bucket).list(bucket, after),
      watch: (bucket, onChange) => kvOf(bucket).watch(bucket, onChange),
    },
    reader: {
      ...store.reader,
      // A backup of a running instance names that instance.
      async *entries(bucket) {
        yield* bucket === "leases" ? await memory.kv.list(bucket) : store.reader.entries(bucket);
      },
    },
    async close(): Promise<void> {
      await Promise.all([store.close(), memory.close()]);
    },
  };
}
