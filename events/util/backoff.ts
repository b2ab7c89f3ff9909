/** The pause before a retry: `firstMs`, doubled `doublings` times, but at most `maxMs`. */
export const backoffMs = (firstMs: number, doublings: number, maxMs: number = Number.POSITIVE_INFINITY): number =>
  Math.min(maxMs, firstMs * 2 ** doublings);
