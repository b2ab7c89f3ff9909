import type { Observation } from "../../runs/function.ts";
import { replayable } from "../../runs/interruptions.ts";
import type { Entry, Fact } from "../../runs/journal.ts";
import { openObligations } from "../../runs/journal-queries.ts";
import { elapsedSince } from "../../util/uptime.ts";
import type { RunContext } from "../context.ts";
import { RunEnd } from "../control.ts";

// Reads the attempts of an act from the journal, and records how they end.

type Is = Fact["is"];

/** The step's newest journal entry of one of these kinds. */
export function latest<Kind extends Is>(context: RunContext, step: string, ...kinds: Kind[]): Extract<Entry, { is: Kind }> | undefined {
  return replayable(context.journal.entries).findLast(
    (entry): entry is Extract<Entry, { is: Kind }> => kinds.includes(entry.is as Kind) && "step" in entry && entry.step === step,
  );
}

/** The outcomes of all attempts of a step. */
export const outcomesOf = (entries: readonly Entry[], step: string) =>
  entries.filter((entry): entry is Extract<Entry, { is: "outcome" }> => entry.is === "outcome" && entry.step === step);

/** The step's outcomes since a person last decided about it. */
function outcomesSinceDecision(context: RunContext, step: string): ReturnType<typeof outcomesOf> {
  const entries = replayable(context.journal.entries);
  return outcomesOf(entries.slice(entries.findLastIndex((entry) => entry.is === "word" && entry.step === step) + 1), step);
}

/** How often the act was tried since a person last decided about it. */
export const attemptsOf = (context: RunContext, step: string): number =>
  outcomesSinceDecision(context, step).filter(({ sent }) => sent !== false).length;

/** Whether the action has been attempted, including attempts before an operator's decision. */
export const wasAttempted = (context: RunContext, step: string): boolean =>
  outcomesOf(replayable(context.journal.entries), step).some(({ sent }) => sent !== false);

/**
 * How long the action's attempts have not counted, because they were too late to be sent or were refused temporarily. Time in which a guard
 * blocked the action is left out.
 */
export function uncountedMs(context: RunContext, step: string): number {
  const entries = replayable(context.journal.entries);
  const isRetry = (entry: Entry): boolean =>
    entry.is === "intent" || (entry.is === "outcome" && entry.sent === false) || (entry.is === "waiting" && entry.stalled === true);
  const from = entries.findLastIndex((entry) => "step" in entry && entry.step === step && !isRetry(entry));
  const [first] = outcomesOf(entries.slice(from + 1), step);
  return first ? elapsedSince(first, context.runtime.clock) : 0;
}

/**
 * Records the outcome of an attempt.
 *
 * @param counts whether the outcome counts as an attempt; false if nothing was sent and the machine was not the cause, or the refusal is temporary
 */
export async function outcome(
  context: RunContext,
  about: { step: string; attempt: number },
  { code, is, seen }: Observation,
  counts = true,
): Promise<void> {
  const { attempt, step } = about;
  const position = await positionWithRetry(context);
  await context.journal.append({
    is: "outcome",
    step,
    attempt,
    result: is,
    seen,
    ...(code && { code }),
    position,
    ...(counts ? {} : { sent: false }),
  });
  if (is === "not-done") await context.control.wait(1000);
}

/** Reads the current event position and retries until the store answers, because an act that was sent must get its outcome. */
export async function positionWithRetry(context: RunContext): Promise<number> {
  for (;;) {
    try {
      return await context.runtime.bus.position();
    } catch {
      if (context.control.stopping) throw new RunEnd({ kind: "stopped" });
      await sleepUninterrupted(context, 1000);
    }
  }
}

/**
 * Parks the run until an operator reports whether the action happened, and lists the commands that undo the action.
 *
 * @param first the commands to list before the commands that remove the run's marks
 */
export async function park(context: RunContext, step: string, reason: string, first: readonly string[] = []): Promise<never> {
  const position = await positionWithRetry(context);
  const undo = [...new Set([...first, ...openObligations(context.journal.entries).map((open) => open.undo)])];
  await context.journal.append({ is: "parked", step, reason, undo, position });
  throw new RunEnd({ kind: "parked" });
}

/**
 * Sleeps and ignores wake-ups and cancellations, because an intent still lacks its outcome. Ends early only if another worker owns the run
 * or this worker stops immediately.
 */
export async function sleepUninterrupted(context: RunContext, ms: number): Promise<void> {
  const { clock } = context.runtime;
  await clock.sleep(ms, context.control.signal).catch(() => undefined);
  if (context.control.signal.aborted) throw new RunEnd({ kind: "stopped" });
}
