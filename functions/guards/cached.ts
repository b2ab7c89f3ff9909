import type { Clock } from "#events";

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
