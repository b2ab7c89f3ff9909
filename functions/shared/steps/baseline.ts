import { listed, milliseconds, type Step, TerminalError } from "#events";
import type { Ports } from "../define/define.ts";
import { bootTimeout } from "../probes/lost.ts";
import { outageAttempts, untilNoObstacle } from "./steps.ts";

/** Device plugins and storage pods may need this long, however fast the machine boots. */
const startTime = "5m";

/** Updates a machine's baseline before a change. */
export async function noteBaseline(machine: string, step: Step, { baselines }: Ports): Promise<void> {
  await step.run("note its baseline", (signal) => baselines.noteBeforeChange(machine, signal), { attempts: outageAttempts });
}

/**
 * Waits until the machine matches its baseline from before the change. Returns what is still missing or unknown after the timeout, or else
 * `null`.
 */
export async function whyBelowBaseline(machine: string, step: Step, ports: Ports): Promise<string | null> {
  const { baselines } = ports;
  const obstacle = async (signal: AbortSignal): Promise<string | null> => {
    const { losses, unknown } = await baselines.sinceChange(machine, signal);
    return losses.length > 0 ? listed(losses) : unknown;
  };
  const boot = bootTimeout(machine, ports);
  const within = milliseconds(boot) > milliseconds(startTime) ? boot : startTime;
  return await untilNoObstacle({ wait: "it matches its baseline", why: "how it differs from its baseline" }, obstacle, within, step);
}

/** Fails the run, and any rollout that it is part of, unless the machine matches its baseline from before the change. */
export async function requireBaseline(machine: string, step: Step, ports: Ports, { isCordoned = false } = {}): Promise<void> {
  const why = await whyBelowBaseline(machine, step, ports);
  if (why === null) return;
  step.endsAs("check-failed");
  const verify = `lightsout ${isCordoned ? "check" : "baseline show"} ${machine}`;
  throw new TerminalError(`${machine} failed the comparison with its baseline: ${why}${isCordoned ? ". It stays cordoned" : ""}`, {
    hint: `After a fix, run \`${verify}\`. If the change is intended: lightsout baseline accept ${machine}`,
  });
}
