// A change that is cancelled, superseded or timed out leaves its Node cordoned. The run that removes this cordon first runs the checks that
// the change skipped.
import { type Step, TerminalError } from "#events";
import type { Ports } from "../define/define.ts";
import type { UnverifiedChange } from "../fleet/unverified-changes.ts";
import { newlyUnapplied } from "../probes/kernel-settings.ts";
import { outageAttempts, untilNoObstacle } from "./steps.ts";

/** The change whose cordon this run has inherited, if nothing has verified it yet. */
export async function findUnverifiedChange(machine: string, step: Step, { history }: Ports): Promise<UnverifiedChange | null> {
  const { inherited, isPlan, marks } = step.self;
  if (isPlan || !marks.includes("cordon")) return null;
  const read = async (): Promise<UnverifiedChange | null> => (await history.unverifiedChange(machine, inherited)) ?? null;
  return await step.read("look for an unverified change", read, { attempts: outageAttempts });
}

/** Fails the run if a configuration change has left kernel settings without effect. */
export async function requireSettingsApplied(machine: string, change: UnverifiedChange | null, step: Step, ports: Ports): Promise<void> {
  const before = change?.unapplied;
  if (!before) return;
  const names = { wait: "its kernel settings are in effect", why: "read why its boot has failed" };
  const why = await untilNoObstacle(names, (signal) => newlyUnapplied(machine, before, ports, signal), "2m", step);
  if (why === null) return;
  step.endsAs("check-failed");
  throw new TerminalError(`${machine} does not work with the configuration of run ${change.run}: ${why}. It stays cordoned`, {
    hint: `Fix its base configuration or patches, then: lightsout config apply ${machine}`,
  });
}
