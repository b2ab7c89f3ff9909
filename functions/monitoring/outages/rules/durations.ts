import type { OutageRecord, Span } from "../../../shared/rules/outage.ts";
import { clip, lengthOf } from "./spans.ts";

/** Splits an outage into its planned and unplanned spans. One of the two is usually empty. */
export function partsOf({ end = Number.POSITIVE_INFINITY, failedAt, planned, start }: OutageRecord): Record<"planned" | "unplanned", Span> {
  const turn = planned ? end : Math.min(end, failedAt ?? start);
  return { planned: [start, turn], unplanned: planned ? [start, start] : [turn, end] };
}

/** How long an unplanned outage lasted; `undefined` unless its start and the machine's return are known. */
export const recoveryMs = ({ end, failedAt, isAbandoned, isPartial, planned, start }: OutageRecord): number | undefined =>
  end === undefined || planned || isAbandoned || isPartial ? undefined : Math.max(0, end - (failedAt ?? start));

/** How long it took to release the machine's pods in an unplanned outage. */
export const podsFreedMs = ({ failedAt, isPartial, planned, podsFreedAt, start }: OutageRecord): number | undefined =>
  podsFreedAt === undefined || planned || isPartial ? undefined : Math.max(0, podsFreedAt - (failedAt ?? start));

/** How long an outage waited for an operator within a period. */
export function waitedMs({ waitingSince, waits = [] }: OutageRecord, period: Span): number {
  const current = waitingSince === undefined ? 0 : lengthOf(clip([waitingSince, period[1]], period));
  return waits.reduce((sum, wait) => sum + lengthOf(clip(wait, period)), current);
}
