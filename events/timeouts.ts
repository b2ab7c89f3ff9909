interface Timeout {
  readonly parent: AbortSignal | undefined;
  readonly createdAt: number;
  readonly signal: AbortSignal;
}

/** The share of a timeout by which it may come early. */
const tolerance = 0.01;
/** The last timeout of each length. */
const recent = new Map<number, Timeout>();
const maxLengths = 16;

/**
 * A signal that aborts with `parent`, or after `ms` of real time. Requests that start together share one, because a signal and its timer
 * cost more than a request to one machine of a fleet.
 */
export function sharedTimeout(parent: AbortSignal | undefined, ms: number): AbortSignal {
  const now = performance.now();
  const last = recent.get(ms);
  if (last && last.parent === parent && now - last.createdAt < ms * tolerance) return last.signal;
  const signal = AbortSignal.any([...(parent ? [parent] : []), AbortSignal.timeout(ms)]);
  if (recent.size >= maxLengths) recent.clear();
  recent.set(ms, { parent, createdAt: now, signal });
  return signal;
}
