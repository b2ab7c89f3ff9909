// Waits until the state of a machine is known, so that an act can decide whether to send its request.
import type { Act, Observation } from "../../runs/function.ts";
import { stallOf } from "../../runs/stalls.ts";
import { milliseconds } from "../../util/duration.ts";
import type { RunContext } from "../context.ts";
import { attemptsOf, park } from "./act-journal.ts";
import { isWaitingInStep, noteExecuting } from "./crashes.ts";
import { expireAfterSilence } from "./expiry.ts";
import { inSlot } from "./limited-work.ts";
import { fewestObservations, type Looked, type Times, unobserved } from "./settle.ts";
import { mayStall, refuseIfBack, stall, stalledEveryMs } from "./stall.ts";
import { explainPortError } from "./unlisted-ports.ts";
import { deadline, pauseOf } from "./waits.ts";

/**
 * Reads the machine's state before the action until the state is known. If it is still unknown after one settle time, the run stalls or
 * parks, except for `patient` actions, which wait longer. Returns `cannot-tell` only if the run can continue without the action.
 */
export async function observeUntilKnown(context: RunContext, step: string, act: Act, times: Times): Promise<Observation> {
  const { clock } = context.runtime;
  const end = clock.mono() + times.settleMs;
  const givesUpAt = act.giveUpAfter && attemptsOf(context, step) === 0 ? clock.mono() + milliseconds(act.giveUpAfter) : undefined;
  const since = clock.now();
  let left: (() => number) | undefined;
  for (let count = 1; ; count += 1) {
    const isPartOfWait = isWaitingInStep(context.journal.entries);
    const seen: Looked = await inSlot(context, times.observeMs, act.before ?? act.observe, { isPartOfWait, isProbe: true }).catch(
      (error: unknown) => {
        const mistake = explainPortError(context, error);
        if (mistake) throw mistake;
        return unobserved(error);
      },
    );
    if (seen.is !== "cannot-tell") {
      await expireAfterSilence(context, step, act, seen);
      return seen;
    }
    context.control.boundary();
    if (givesUpAt !== undefined && clock.mono() >= givesUpAt) return seen;
    if (act.within !== undefined) {
      left ??= await deadline(context, step, milliseconds(act.within));
      if (left() <= 0) return seen;
    } else if (act.patient || seen.busy) await noteWait(context, step, `${act.verb}: outcome not known yet: ${seen.seen}`, seen.outage);
    else if (clock.mono() >= end && count >= fewestObservations) await stallOrPark(context, step, act, seen);
    const pause = stallOf(context.journal.entries) ? stalledEveryMs : pauseOf(context, since, times.everyMs);
    context.show({ status: "waiting", reason: `${act.verb}: outcome not known yet: ${seen.seen}`, step, nextWake: clock.now() + pause });
    await noteExecuting(context, false);
    await context.control.wait(pause);
    context.control.boundary();
  }
}

async function stallOrPark(context: RunContext, step: string, act: Act, observed: Observation): Promise<void> {
  if (!mayStall(context, act)) {
    const retry = `lightsout resume ${context.name.run} did-not-happen`;
    return park(context, step, `the state of ${act.machine} cannot be read: ${observed.seen}. Nothing was sent. To try again: ${retry}`);
  }
  await refuseIfBack(context, step, act, observed);
  await stall(context, step, observed.seen);
}

/** Journals the reason for the wait, once. The wait does not count as working time. */
async function noteWait(context: RunContext, step: string, reason: string, outage?: true): Promise<void> {
  const last = context.journal.entries.at(-1);
  if (last?.is === "waiting" && last.step === step && last.outage === outage) return;
  await context.journal.append({ is: "waiting", step, reason, paused: true, ...(outage && { outage }) });
}
