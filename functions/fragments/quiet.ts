import type { Step } from "#events";
import type { Ports } from "../define.ts";
import type { Pause } from "./dispatch.ts";

/**
 * Waits for the end of quiet hours before a run for many machines goes on to `next`. It waits in place of its child run, so no machine is
 * claimed meanwhile, and the wait counts against no timeout.
 */
export async function afterQuiet(next: string, step: Step, { drills, policy }: Pick<Ports, "drills" | "policy">): Promise<void> {
  if (!policy.hasQuiet) return;
  const look = () => {
    const until = policy.quietUntil(drills.now());
    return until === undefined ? null : { until: new Date(until).toISOString(), ms: Math.max(1, Math.ceil(until - drills.now())) };
  };
  // It looks again after each wait, because Lightsout may have been down until the next quiet hours.
  for (let waited = "now"; ; ) {
    const quiet = await step.read(`whether it is quiet before ${next} (${waited})`, look);
    if (quiet === null || quiet.until === waited) return;
    const name = `${next} begins at ${quiet.until}, after the quiet hours. To go on at once, cancel this run and order it again with --now`;
    await step.sleep(name, `${quiet.ms}ms`, { paused: true });
    waited = quiet.until;
  }
}

/** A freeze, a guard or a question can delay a child run until the quiet hours. It then waits for their end, and so does its parent. */
export const quietPause = (step: Step, ports: Pick<Ports, "childRuns" | "drills" | "policy">): Pause => ({
  hasBegun: async (run) => ports.policy.quietUntil(ports.drills.now()) !== undefined && (await ports.childRuns.heldBy(run)) === "quiet",
  untilOver: (name) => afterQuiet(name, step, ports),
});
