/** One figure at one moment, in milliseconds. */
export interface Sample {
  readonly at: number;
  readonly value: number;
}

export interface Trend {
  /** The median of the middle third. */
  readonly level: number;
  /** The change per hour from there to the median of the last third. */
  readonly perHour: number;
  readonly flat: boolean;
}

/** By how much the last third may exceed the middle third. */
const allowance = 0.1;

/**
 * How a figure goes. The first third is left out: caches fill and code is compiled. It is flat when the median of the last third is at most 10 %
 * above that of the middle third. So single peaks do not count, and the longer the run, the smaller the leak that shows.
 */
export function trendOf(samples: readonly Sample[]): Trend {
  const third = Math.floor(samples.length / 3);
  if (third === 0) throw new Error(`${samples.length} samples have no trend: it takes three`);
  const [middle, last] = [samples.slice(third, 2 * third), samples.slice(2 * third)];
  const [before, after] = [middle, last].map((part) => median(part.map(({ value }) => value))) as [number, number];
  const [from, to] = [middle, last].map((part) => median(part.map(({ at }) => at))) as [number, number];
  return { level: before, perHour: ((after - before) / (to - from)) * 3_600_000, flat: after <= before * (1 + allowance) };
}

export function median(values: readonly number[]): number {
  const sorted = values.toSorted((a, b) => a - b);
  const middle = Math.floor(sorted.length / 2);
  const [low = 0, high = 0] = [sorted[middle - (sorted.length % 2 ? 0 : 1)], sorted[middle]];
  return (low + high) / 2;
}
