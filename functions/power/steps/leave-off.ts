import { ignoreDeviceFailure, listed, type Step, TerminalError, withTimeout } from "#events";
import type { Ports } from "../../shared/define/define.ts";
import { notYetEvicted } from "../../shared/probes/evicted.ts";
import { releasedStep } from "../../shared/rules/journals.ts";
import { forfeitLeadership } from "../../shared/steps/etcd.ts";
import { fence } from "../../shared/steps/fence.ts";
import { noteBootId } from "../../shared/steps/service.ts";
import { outageAttempts, prefixed } from "../../shared/steps/steps.ts";

/** The timeout for reading the cluster. It is short, because a forced power-off must not wait for the cluster. */
const glanceMs = 10_000;

/** Fences a cordoned machine, and leaves it off and tainted. Throws unless its pods and volumes are released. */
export async function fenceAndLeaveOff(machine: string, step: Step, ports: Ports): Promise<string> {
  // Record the boot id, because a different one later shows that the taint may be removed.
  await noteBootId(machine, step, ports);
  await forfeitLeadership(machine, step, ports);
  const { isProven } = await fence(machine, prefixed(step, "fence: "), ports, async () => undefined);
  const kept = await step.read("list the pods and volumes that it keeps", (signal) => notYetEvicted(machine, ports, signal), {
    attempts: outageAttempts,
    planned: [],
  });
  const released = "its pods and volumes are released";
  if (kept.length === 0) return released;
  if (step.left("out-of-service-taint")) {
    // The fence waits only until each detach has begun.
    const areGone = async (signal: AbortSignal): Promise<boolean> => (await notYetEvicted(machine, ports, signal)).length === 0;
    const isReleased = await step.until(releasedStep, areGone, { every: "2s", within: "1m", countsOutages: true });
    return isReleased ? released : `it is fenced, but Kubernetes has not removed ${listed(kept)} yet`;
  }
  const why = isProven ? "the out-of-service taint could not be set" : "nothing confirms that it is off";
  const attest = isProven ? "" : `If you see that it is off: lightsout attest ${machine} off --reason "I saw it off". Then `;
  throw new TerminalError(`${machine} keeps ${listed(kept)}, because ${why}`, {
    hint: `${attest || "Fix that, then "}run lightsout release ${machine}, and repeat the command`,
  });
}

/** A note about the pods and volumes that stay on a machine which was forced off without a drain, if there are any. */
export async function noteKeptPods(machine: string, step: Step, ports: Ports): Promise<string | undefined> {
  if (step.left("out-of-service-taint")) return undefined;
  const read = async (signal: AbortSignal): Promise<string[]> =>
    (await notYetEvicted(machine, ports, withTimeout(signal, glanceMs)).catch(ignoreDeviceFailure)) ?? [];
  const kept = await step.read("list the pods and volumes that it keeps", read);
  if (kept.length === 0) return undefined;
  return `${machine} keeps ${listed(kept)} while it is off. To release them: lightsout power off ${machine} --fence`;
}
