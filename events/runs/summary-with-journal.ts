import type { Entry } from "./journal.ts";
import { openObligations, waitsFor } from "./journal-queries.ts";
import { outcomeOfEnd, outcomeText } from "./outcome.ts";
import type { RunSummary } from "./runs.ts";

/** The index of runs is written after the journal. Returns the summary with the end, question or parking that only the journal has yet. */
export function summaryWithJournal(summary: RunSummary, journal: readonly Entry[]): RunSummary {
  const last = journal.at(-1);
  if (!last || summary.status === "finished") return summary;
  const {
    behind: _behind,
    guard: _guard,
    hadNoEffect: _effect,
    nextWake,
    stalled: _stalled,
    step: _step,
    switched,
    title: _title,
    ...lasting
  } = summary;
  const current = { ...lasting, updatedAt: new Date(last.at).toISOString(), entries: journal.length };
  if (last.is === "finished") {
    const outcome = outcomeOfEnd(last);
    return { ...current, status: "finished", reason: outcomeText(outcome), outcome, obligations: openObligations(journal) };
  }
  const waiting = waitsFor(journal);
  const status = waiting?.is === "asked" ? "asking" : "parked";
  // A summary that was made from later entries is the newer one.
  if (!waiting || summary.status === status || (summary.entries ?? 0) > journal.length) return summary;
  const state = waiting.is === "asked" ? { reason: waiting.ask, ...(nextWake && { nextWake }) } : { reason: waiting.reason };
  return { ...current, ...(switched && { switched }), ...state, status, step: waiting.step };
}
