import type { Blocked, Entry } from "../../runs/journal.ts";
import { readPause } from "../../state/pauses.ts";
import { RefusedError } from "../../util/errors.ts";
import type { RunContext } from "../context.ts";
import { pauseOf, retryStore } from "./waits.ts";

/** The step that the runtime records for a run that waited while its function was paused. */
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
 * Waits while the process of a site's function cannot be started. As in a long sleep, the time does not count against the run's timeout,
 * and a recovery may take the run's machine.
 */
export async function untilAvailable(context: RunContext): Promise<void> {
  const { control, journal, runtime, spec } = context;
  const since = runtime.clock.now();
  const step = "wait for the function's process";
  let reason = spec.whyUnavailable?.();
  if (reason !== undefined) await journal.append({ is: "waiting", step, reason, untimed: true });
  for (; reason !== undefined; reason = spec.whyUnavailable?.()) {
    const waitMs = pauseOf(context, since, recheckMs);
    context.show({ status: "waiting", step, reason, nextWake: runtime.clock.now() + waitMs });
    await control.wait(waitMs);
    control.boundary();
  }
}
