import type { OutageRecord, Span } from "./outage.ts";
import { clip, lengthOf } from "./spans.ts";

/** From when to when an outage was planned, and unplanned. One of the spans is usually empty. */
export function partsOf({ end = Number.POSITIVE_INFINITY, failedAt, planned, start }: OutageRecord): Record<"planned" | "unplanned", Span> {
  const turn = planned ? end : Math.min(end, failedAt ?? start);
  return { planned: [start, turn], unplanned: planned ? [start, start] : [turn, end] };
}

/** How long an unplanned outage lasted; `undefined` unless its start and the machine's return are known. */
export const recoveryMs = ({ end, failedAt, isAbandoned, isPartial, planned, start }: OutageRecord): number | undefined =>
  end === undefined || planned || isAbandoned || isPartial ? undefined : Math.max(0, end - (failedAt ?? start));

/** How long an unplanned outage kept its pods. */
export const podsFreedMs = ({ failedAt, isPartial, planned, podsFreedAt, start }: OutageRecord): number | undefined =>
  podsFreedAt === undefined || planned || isPartial ? undefined : Math.max(0, podsFreedAt - (failedAt ?? start));

/** How long an outage waited for a person within a period. */
export function waitedMs({ waitingSince, waits = [] }: OutageRecord, period: Span): number {
  const current = waitingSince === undefined ? 0 : lengthOf(clip([waitingSince, period[1]], period));
  return waits.reduce((sum, wait) => sum + lengthOf(clip(wait, period)), current);
}
