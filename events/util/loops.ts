import { setImmediate } from "node:timers/promises";
import { type Clock, systemClock } from "./clock.ts";

/**
 * Calls `poll` repeatedly, but never twice at the same time, until it is stopped. Stopping aborts the signal of the call in progress and
 * waits for that call to end.
 *
 * @param poll must handle its own errors: if it rejects, it is not called again
 * @param pauseMs returns how long to wait before the next call, given how long the last one took
 */
export function startPolling(
  clock: Clock,
  poll: (signal: AbortSignal) => Promise<void>,
  pauseMs: (tookMs: number) => number,
): () => Promise<void> {
  const stop = new AbortController();
  const { signal } = stop;
  const polling = (async () => {
    while (!signal.aborted) {
      const started = clock.mono();
      await poll(signal);
      await clock.sleep(pauseMs(clock.mono() - started), signal).catch(() => undefined);
    }
  })();
  return async () => {
    stop.abort();
    await polling;
  };
}

/** A `pauseMs` for `startPolling`: one call about every `everyMs`, with a little jitter so that many workers do not ask at once. */
export const jittered = (everyMs: number) => (tookMs: number) => Math.max(1000, everyMs * (0.9 + 0.2 * Math.random()) - tookMs);

/** How long a loop works before timers and sockets get their turn. */
const sliceMs = 5;

/**
 * Returns a function that a long loop awaits in each pass. It lets timers and sockets run when the loop has worked for 5 ms.
 *
 * @param clock measures that time. Fake time stands still while code runs, so the speed of the host does not change a test
 */
export function createPause(clock: Pick<Clock, "mono" | "sleep"> = systemClock): () => Promise<void> {
  let since = clock.mono();
  return async () => {
    if (clock.mono() - since < sliceMs) return;
    // Fake time does not wait for `setImmediate`.
    await (clock === systemClock ? setImmediate() : clock.sleep(0));
    since = clock.mono();
  };
}

/** How many items `mapInSlices` starts together. */
const batchSize = 25;

/** `Array.map` for a whole fleet, with the pauses of `createPause`. `work` may be asynchronous, and then runs for 25 items at a time. */
export async function mapInSlices<Item, Result>(
  clock: Pick<Clock, "mono" | "sleep">,
  items: readonly Item[],
  work: (item: Item) => Result | Promise<Result>,
): Promise<Result[]> {
  const pause = createPause(clock);
  const results: Result[] = [];
  for (let at = 0; at < items.length; at += batchSize) {
    if (at > 0) await pause();
    const batch = items.slice(at, at + batchSize).map((item) => work(item));
    results.push(...(batch.some((result) => result instanceof Promise) ? await Promise.all(batch) : (batch as Result[])));
  }
  return results;
}

/** `Array.filter` with an asynchronous test. All items are tested at the same time. */
export async function filterAsync<Item>(items: readonly Item[], test: (item: Item) => Promise<boolean>): Promise<Item[]> {
  if (items.length === 0) return [];
  const passed = await Promise.all(items.map(test));
  return items.filter((_, index) => passed[index]);
}

/** Calls `work` for every item, at most `atOnce` at the same time, until all are done or the signal aborts. */
export async function forEachConcurrently<Item>(
  items: readonly Item[],
  atOnce: number,
  work: (item: Item) => Promise<void>,
  signal?: AbortSignal,
): Promise<void> {
  if (items.length === 0) return;
  const waiting = items.values();
  const next = async () => {
    for (const item of waiting) {
      if (signal?.aborted) return;
      await work(item);
    }
  };
  await Promise.all(items.slice(0, atOnce).map(next));
}

/** Returns a function that runs `work` when `defer` calls back. More calls before then have no further effect. */
export function coalesced(defer: (later: () => void) => unknown, work: () => void): () => void {
  let asked = false;
  return () => {
    if (asked) return;
    asked = true;
    defer(() => {
      asked = false;
      work();
    });
  };
}
