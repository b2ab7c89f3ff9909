import type { OutageRecord, Span } from "./outage.ts";
import { clip, lengthOf } from "./spans.ts";

/** How long an unplanned outage lasted; `undefined` unless its start and the machine's return are known. */
export const recoveryMs = ({ end, isAbandoned, isPartial, planned, start }: OutageRecord): number | undefined =>
  end === undefined || planned || isAbandoned || isPartial ? undefined : end - start;

/** How long an unplanned outage kept its pods. */
export const podsFreedMs = ({ isPartial, planned, podsFreedAt, start }: OutageRecord): number | undefined =>
  podsFreedAt === undefined || planned || isPartial ? undefined : podsFreedAt - start;

/** How long an outage waited for a person within a period. */
export function waitedMs({ waitingSince, waits = [] }: OutageRecord, period: Span): number {
  const current = waitingSince === undefined ? 0 : lengthOf(clip([waitingSince, period[1]], period));
  return waits.reduce((sum, wait) => sum + lengthOf(clip(wait, period)), current);
}
