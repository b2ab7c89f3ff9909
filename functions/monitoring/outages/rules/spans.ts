import { type Coverage, retentionMs, type Span } from "../../../shared/rules/outage.ts";

/** How often the leader confirms that it watches the cluster. */
export const heartbeatMs = 60_000;
/** If the leader has not confirmed for this long, the cluster counts as not watched. */
export const staleMs = 2.5 * heartbeatMs;
const maxGaps = 500;

export const lengthOf = ([from, to]: Span): number => Math.max(0, to - from);

/** The common part of two spans. Its length is 0 if they do not overlap. */
export const clip = ([from, to]: Span, [first, last]: Span): Span => [Math.max(from, first), Math.min(to, last)];

/** Sorts spans, joins those that overlap, and drops empty ones. */
export function mergeSpans(spans: readonly Span[]): Span[] {
  const merged: [number, number][] = [];
  for (const [from, to] of spans.filter((span) => lengthOf(span) > 0).sort((a, b) => a[0] - b[0])) {
    const last = merged.at(-1);
    if (last && from <= last[1]) last[1] = Math.max(last[1], to);
    else merged.push([from, to]);
  }
  return merged;
}

/** The parts of a span that lie outside the holes. The holes must be merged. */
export function withoutSpans([from, to]: Span, holes: readonly Span[]): Span[] {
  const inside = holes.filter(([start, end]) => end > from && start < to);
  const starts = [from, ...inside.map(([, end]) => end)];
  return starts.map((start, index): Span => [start, inside[index]?.[0] ?? to]).filter(lengthOf);
}

/** Adds a span in which the cluster was watched. */
export function withWatched(known: Coverage | undefined, [from, to]: Span): Coverage {
  if (!known) return { since: from, until: to, gaps: [] };
  // Clipping also drops gaps in the future, after a clock was set back.
  const gaps = mergeSpans([...known.gaps, [known.until, from] as const].map((gap) => clip(gap, [0, to])));
  const dropped = gaps.at(-maxGaps - 1);
  return { since: Math.min(dropped?.[1] ?? known.since, to), until: to, gaps: gaps.slice(-maxGaps) };
}

/** The parts of a period that Lightsout did not observe. */
export function unobservedIn(period: Span, coverage: Coverage | undefined, now: number): Span[] {
  if (!coverage) return mergeSpans([period]);
  const { gaps, since, until } = coverage;
  const spans: Span[] = [[period[0], Math.max(since, now - retentionMs)], ...gaps, [now - until > staleMs ? until : now, now]];
  return mergeSpans(spans.map((span) => clip(span, period)));
}

/** Returns a function that measures a span without the gaps, by binary search. The gaps must be merged. */
export function measureWithout(gaps: readonly Span[]): (span: Span) => number {
  const sums = [0];
  for (const gap of gaps) sums.push((sums.at(-1) ?? 0) + lengthOf(gap));
  const gapsBefore = (at: number): number => {
    let low = 0;
    let high = gaps.length;
    while (low < high) {
      const middle = (low + high) >> 1;
      if ((gaps[middle]?.[1] ?? 0) <= at) low = middle + 1;
      else high = middle;
    }
    return (sums[low] ?? 0) + Math.max(0, at - (gaps[low]?.[0] ?? at));
  };
  return ([from, to]) => (to > from ? to - from - (gapsBefore(to) - gapsBefore(from)) : 0);
}
