import type { Clock } from "./clock.ts";

/** Calls `compute` once for each key. Forgets all answers when it has `max` of them. The answer `undefined` is not remembered. */
export function memoize<Answer, Key = string>(compute: (key: Key) => Answer, max = Number.POSITIVE_INFINITY): (key: Key) => Answer {
  let answers = new Map<Key, Answer>();
  return (key) => {
    const known = answers.get(key);
    if (known !== undefined) return known;
    const answer = compute(key);
    if (answers.size >= max) answers = new Map();
    answers.set(key, answer);
    return answer;
  };
}

/**
 * Reads at most once in `ms`, and returns the last result in between: in a storm hundreds of recoveries ask for the same data at once.
 * Default 1 second.
 */
export function cached<Value>(clock: Pick<Clock, "mono">, read: () => Promise<Value>, ms = 1000): () => Promise<Value> {
  let last: { readonly at: number; readonly answer: Promise<Value> } | undefined;
  return () => {
    if (last === undefined || clock.mono() - last.at >= ms) last = { at: clock.mono(), answer: read() };
    return last.answer;
  };
}

/**
 * Lets many callers share one reading. A caller never gets a reading that began before its call: all who call during a reading share the
 * next one.
 *
 * @param ready delays each reading, so that more callers share it
 */
export function shareReadings<Result>(read: () => Promise<Result>, ready?: () => Promise<void>): () => Promise<Result> {
  let last: Promise<unknown> = Promise.resolve();
  let next: Promise<Result> | undefined;
  const begin = async () => {
    await ready?.();
    next = undefined;
    return read();
  };
  return () => {
    next ??= last.then(begin);
    last = next.catch(() => undefined);
    return next;
  };
}
