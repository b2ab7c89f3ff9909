import type { Clock } from "#events";

/** Takes the keys that are present now, and says for how many milliseconds each has been present without a break. */
export type Ages<Key> = (keys: Iterable<Key>) => (key: Key) => number;

/** Counts on this process's monotonic clock, so it counts only what this process has seen. */
export function createAges<Key>(clock: Clock): Ages<Key> {
  let since = new Map<Key, number>();
  return (keys) => {
    const now = clock.mono();
    since = new Map(Array.from(keys, (key) => [key, since.get(key) ?? now]));
    return (key) => now - (since.get(key) ?? now);
  };
}
