/** Names that earlier releases offered, in terms of today's. They stay for good; Lightsout itself uses none of them. */

import {
  type CloudEvent,
  type Incident,
  type Json,
  jittered,
  type ResumeDecision,
  type Runs,
  type RuntimeContext,
  reportLosses,
  startPolling,
} from "#events";

/** @deprecated Use `CloudEvent`. */
export type StoredEventOf<Data = Json> = CloudEvent<Data>;

/** @deprecated Use `ResumeDecision`. */
export type Word = ResumeDecision;

/** @deprecated Use `RuntimeContext`. */
export type Office = RuntimeContext;

/** @deprecated Use `startPolling`. */
export const keepLooking: typeof startPolling = startPolling;

/** @deprecated Use `jittered`. */
export const spread: typeof jittered = jittered;

/** @deprecated Use `reportLosses`. */
export async function tellLoss(runtime: RuntimeContext, runs: Runs, incident: Incident, readyAt: number): Promise<boolean> {
  const reported = await reportLosses(runtime, runs, [{ incident, returned: incident.openedAt < readyAt }]);
  return reported.has(incident.machine);
}
