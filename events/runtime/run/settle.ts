import type { Act, Observation } from "../../runs/function.ts";
import { switchesPower } from "../../runs/journal-queries.ts";
import { switchesOff } from "../../runs/permit.ts";
import { milliseconds } from "../../util/duration.ts";
import { BusyError, explain } from "../../util/errors.ts";
import type { RunContext } from "../context.ts";
import { latest, outcome, sleepUninterrupted } from "./act-journal.ts";
import { withinTime } from "./limited-work.ts";
import type { ActLimits } from "./limits.ts";
import type { Performed } from "./perform.ts";
import { whileSlow, withSlot } from "./slots.ts";
import { isOutage } from "./waits.ts";

// Waits for the effect of an act that was sent, or may have been.

export interface Times extends ActLimits {
  readonly settleMs: number;
  readonly everyMs: number;
  /** How long after the intent a device may still carry out the request. The rest of `settleMs` is the time that the machine needs. */
  readonly inFlightMs: number;
}

/** An observation, and whether it has failed because the cluster is unreachable, or only busy. */
export type Looked = Observation & { readonly outage?: true; readonly busy?: true };

/** Converts an error into a `cannot-tell` observation. */
export const unobserved = (error: unknown): Looked => ({
  is: "cannot-tell",
  seen: explain(error),
  ...(isOutage(error) && { outage: true }),
  ...(error instanceof BusyError && { busy: true }),
});

/** The minimum number of observations before one of them decides. A single one may wait for a slot longer than the act takes to settle. */
export const fewestObservations = 3;

/**
 * The number of observations after a power-off that are at most a second apart. Most machines report Off within seconds, and their pods
 * cannot move before that.
 */
const quickLooks = 10;

/** How long beyond its settle time an act waits for a busy API to show its effect. Nothing can cancel the run meanwhile. */
const busyForMs = 15 * 60_000;

/** How often a run checks for an urgent end while it waits for an action that may have been sent before Lightsout restarted. */
const urgentEveryMs = 5000;

/**
 * Whether the run stops waiting for its power action, because an urgent request is about to power the machine off. Once the device has had
 * time to carry out the action, the machine is only shutting down or booting, or hangs while doing so. An action that writes to a disk,
 * such as running an installer, is always awaited.
 */
const isOvertaken = ({ control, runtime }: RunContext, act: Act, landedMono: number): boolean =>
  control.isUrgent && switchesPower(act.verb) && runtime.clock.mono() >= landedMono;

/**
 * Handles an intent without an outcome: this worker or an earlier one may have performed the act. Waits one full settle time on this
 * worker's clock, then observes the machine and records the outcome. Never performs the act.
 */
export async function settleOpenIntent(context: RunContext, step: string, act: Act, times: Times): Promise<void> {
  const intent = latest(context, step, "intent", "outcome");
  if (intent?.is !== "intent") return;
  const { clock } = context.runtime;
  await context.journal.append({ is: "resumed", step, attempt: intent.attempt });
  context.show({
    status: "waiting",
    reason: `${intent.verb} may have been sent before Lightsout restarted; waiting to see whether it takes effect`,
    step,
    nextWake: clock.now() + times.settleMs,
  });
  const began = clock.mono();
  const left = () => began + times.settleMs - clock.mono();
  while (left() > 0 && !isOvertaken(context, act, began + times.inFlightMs))
    await sleepUninterrupted(context, Math.min(left(), urgentEveryMs));
  await outcome(context, intent, await settle(context, act, times, began));
}

/** Observes the machine once. A slow observation is abandoned when `isUnwanted`, so that it cannot delay an urgent request. */
async function observeUnless(context: RunContext, act: Act, times: Times, isUnwanted: () => boolean): Promise<Looked> {
  const observe = async (): Promise<Observation> => {
    const unwanted = new AbortController();
    const stopChecking = whileSlow(context, () => {
      if (isUnwanted()) unwanted.abort(new Error("another request took over"));
    });
    return withinTime(context, times.observeMs, act.observe, unwanted.signal).finally(stopChecking);
  };
  return withSlot(context, observe).catch(unobserved);
}

/**
 * Observes the machine until the act is done or the settle time is over, counted from before the intent. Then the last observation decides.
 */
export async function settle(context: RunContext, act: Act, times: Times, startedMono: number, sent?: Performed): Promise<Observation> {
  const { clock } = context.runtime;
  const landed = sent?.isAnswered ? clock.mono() + milliseconds(act.latency ?? "5s") : startedMono + times.inFlightMs;
  const withAnswer = (seen: string) => (sent === undefined ? seen : `${seen}; device response: ${sent.seen}`);
  for (let count = 1; ; count += 1) {
    // A slow observation that began within the settle time may show the state from before the effect.
    const isSettled = clock.mono() >= startedMono + times.settleMs;
    const seen = await observeUnless(
      context,
      act,
      times,
      () => isOvertaken(context, act, landed) || (isSettled && context.control.isUrgent),
    );
    if (seen.is === "done") return seen;
    const left = startedMono + times.settleMs - clock.mono();
    const waitsForApi = seen.busy && left > -busyForMs;
    if (isSettled && !waitsForApi && (seen.is === "not-done" || count >= fewestObservations))
      return { is: seen.is, seen: withAnswer(seen.seen) };
    if (isOvertaken(context, act, landed))
      return { is: "cannot-tell", seen: withAnswer("it had no effect before another request took over") };
    const everyMs = switchesOff(act.verb) && count <= quickLooks ? Math.min(times.everyMs, 1000) : times.everyMs;
    context.show({ status: "running", reason: `${act.verb} sent; last seen: ${seen.seen}`, nextWake: clock.now() + everyMs });
    await sleepUninterrupted(context, left > 0 ? Math.min(everyMs, left) : everyMs);
  }
}
