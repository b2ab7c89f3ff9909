import type { TimelineSegment } from "#adapters/operator/port.ts";
import type { RepairKind, Span } from "../../../shared/rules/outage.ts";
import { loggedSpan, type MachineHistory, type Period, runningRepairs } from "./availability.ts";
import { partsOf } from "./durations.ts";
import { clip, lengthOf, withoutSpans } from "./spans.ts";

/** Segments of one state that are closer than this part of the period are joined, which bounds the size of a timeline. */
const resolution = 1 / 500;

/** When a machine was not up, in drawing order: later segments cover earlier ones. */
export function timelineOf(history: MachineHistory, period: Period, gaps: readonly Span[]): TimelineSegment[] {
  const { span } = period;
  const [first, last] = loggedSpan(history, period);
  const off = (state: string): Span[] => history.offPeriods.filter(([, , kind]) => kind === state).map(([from, to]) => [from, to]);
  const parts = history.outages.map(partsOf);
  const down = (kind: "planned" | "unplanned"): Span[] => parts.map((part) => clip(part[kind], span)).filter(lengthOf);
  const repairs = (kind: RepairKind): Span[] =>
    runningRepairs(history, kind).flatMap((one) => withoutSpans(clip(one, [first, last]), gaps));
  const unknown: Span[] = [[span[0], first], ...gaps, [last, span[1]]];

  function segments(state: TimelineSegment["state"], spans: readonly Span[]): TimelineSegment[] {
    const joined: [number, number][] = [];
    for (const [from, to] of spans.map((one) => clip(one, span)).sort((a, b) => a[0] - b[0])) {
      const previous = joined.at(-1);
      if (previous && from - previous[1] < lengthOf(span) * resolution) previous[1] = Math.max(previous[1], to);
      else joined.push([from, to]);
    }
    return joined.map(([from, to]) => ({ state, from: new Date(from).toISOString(), to: new Date(to).toISOString() }));
  }

  return [
    ...segments("asleep", off("asleep")),
    ...segments("off", off("off")),
    ...segments("planned", repairs("planned")),
    ...segments("unplanned", repairs("unplanned")),
    ...segments("unknown", unknown.filter(lengthOf)),
    ...segments("planned", down("planned")),
    ...segments("unplanned", down("unplanned")),
  ];
}
