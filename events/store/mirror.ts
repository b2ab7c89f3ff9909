import type { Clock } from "../util/clock.ts";
import type { Bucket, EventStore, KvEntry, Stop } from "./store.ts";

/** An in-memory copy of one bucket, for code that reads the whole bucket again and again. Only what has changed is read from the store. */
export interface Mirror<Value> {
  /** The current records of the bucket by key. Rejects if the store does not answer. */
  read(): Promise<ReadonlyMap<string, Mirrored<Value>>>;
  stop: Stop;
}

export interface Mirrored<Value> {
  readonly key: string;
  readonly value: Value;
  readonly revision: number;
}

/** How often the whole bucket is read. A change whose notification was lost is seen after this time at the latest. */
const wholeEveryMs = 30 * 60_000;
/** The whole bucket is read if more records than this, and more than a fifth of all, have changed: one request is cheaper than many. */
const maxChanged = 200;

/** @param onChange called with the key when a record has changed */
export function createMirror<Value>(
  { kv }: Pick<EventStore, "kv">,
  clock: Clock,
  bucket: Bucket,
  onChange: (key: string) => void = () => undefined,
): Mirror<Value> {
  const known = new Map<string, Mirrored<Value>>();
  let changed = new Set<string>();
  let watching: Promise<Stop> | undefined;
  /** Whether the whole bucket must be read: at first, after too many changes, and after an error. */
  let unknown = true;
  let wholeAt = 0;

  const note = (key: string) => {
    if (!unknown) changed.add(key);
    unknown ||= changed.size > Math.max(maxChanged, known.size / 5);
    onChange(key);
  };
  const keep = (key: string, entry: KvEntry | undefined) => {
    if (entry) known.set(key, entry as Mirrored<unknown> as Mirrored<Value>);
    else known.delete(key);
  };

  const needsWhole = () => unknown || clock.mono() - wholeAt >= wholeEveryMs;
  const update = async () => {
    watching ??= kv.watch(bucket, note);
    await watching.catch((error: unknown) => {
      watching = undefined;
      throw error;
    });
    const keys = changed;
    const whole = needsWhole();
    // Reset before the read, so that records that change during it are read next time.
    changed = new Set();
    unknown = false;
    try {
      if (whole) {
        wholeAt = clock.mono();
        const entries = await kv.list(bucket);
        known.clear();
        for (const entry of entries) keep(entry.key, entry);
      } else await Promise.all([...keys].map(async (key) => keep(key, await kv.get(bucket, key))));
    } catch (error) {
      unknown = true;
      throw error;
    }
  };
  /** The update in progress, which simultaneous reads share. */
  let updating: Promise<void> | undefined;

  return {
    async read() {
      if (!updating && changed.size === 0 && !needsWhole()) return known;
      updating ??= update().finally(() => {
        updating = undefined;
      });
      await updating;
      return known;
    },
    async stop() {
      await (await watching?.catch(() => undefined))?.();
    },
  };
}
