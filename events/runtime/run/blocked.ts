import type { Blocked, Entry } from "../../runs/journal.ts";
import { readPause } from "../../state/pauses.ts";
import { RefusedError } from "../../util/errors.ts";
import type { RunContext } from "../context.ts";
import { pauseOf, retryStore } from "./waits.ts";

/** The step that the runtime records for a run that waited while its function was paused or unavailable. */
export const resumedStep = "wait until the function is resumed";
const recheckMs = 15_000;

/** Returns the reason why a run was blocked when it started, if it was. */
export const blockedIn = ([started]: readonly Entry[]): Blocked | undefined => (started?.is === "started" ? started.blocked : undefined);

/** Refuses a blocked run, or waits until its function is resumed. The run holds no machine meanwhile. */
export async function untilUnblocked(context: RunContext): Promise<void> {
  const { control, journal, runtime, spec } = context;
  const blocked = blockedIn(journal.entries);
  if (!blocked || journal.entries.some((entry) => entry.is === "done" && entry.step === resumedStep)) return;
  if (!blocked.waits) throw new RefusedError(blocked.reason);
  const wait = { step: resumedStep, guard: "pause", reason: `pause: ${blocked.reason}` };
  await journal.append({ is: "waiting", ...wait, paused: true });
  const since = runtime.clock.now();
  while ((await retryStore(context, () => readPause(runtime.store, spec.id)))?.isPaused) {
    const waitMs = pauseOf(context, since, recheckMs);
    context.show({ status: "waiting", ...wait, nextWake: runtime.clock.now() + waitMs });
    await control.wait(waitMs);
    control.boundary();
  }
  await journal.append({ is: "done", step: resumedStep });
}

/**
 * Waits while the process of a site's function cannot be started. That time does not count against the run's timeout.
 *
 * @param isPaused the journal already ends in such a wait, for example an approval request, which must stay the last entry
 */
export async function untilAvailable(context: RunContext, isPaused: boolean): Promise<void> {
  const { control, journal, runtime, spec } = context;
  if (!spec.whyUnavailable) return;
  const since = runtime.clock.now();
  let reason = spec.whyUnavailable();
  if (reason !== undefined && !isPaused) await journal.append({ is: "waiting", step: resumedStep, reason, paused: true });
  for (; reason !== undefined; reason = spec.whyUnavailable()) {
    const waitMs = pauseOf(context, since, recheckMs);
    context.show({ status: "waiting", step: resumedStep, reason, nextWake: runtime.clock.now() + waitMs });
    await control.wait(waitMs);
    control.boundary();
  }
  // The wait may have begun before a restart.
  const last = journal.entries.findLast((entry) => "step" in entry);
  if (last?.is === "waiting" && last.step === resumedStep && last.guard !== "pause") await journal.append({ is: "done", step: resumedStep });
}
