import { type Act, type ActOutcome, LightsoutError, type Step } from "#events";
import type { Ports } from "../define.ts";
import { type Condition, onlyIf } from "./agreed.ts";
import { forfeitLeadership } from "./leadership.ts";
import { forceOff, gracefulOff } from "./power.ts";
import type { StartedSince } from "./restarted.ts";
import { shutdownOs } from "./talos.ts";

type Switching = Pick<Ports, "inventory" | "power" | "talos">;

/**
 * Switches off a machine that was taken out of service. With `hard` its power is cut. Otherwise its operating system is asked to shut down:
 * over the Talos API if that answers as a member of our cluster, else over the BMC.
 *
 * @param since checked again immediately before a machine that is on is switched off: if it was restarted in the meantime, it is left on,
 * and the outcome says by whom
 */
export async function switchOff(machine: string, hard: boolean, step: Step, ports: Switching, since?: StartedSince): Promise<ActOutcome> {
  await forfeitLeadership(machine, step, ports);
  const off = (act: Act) => step.act("power off", since ? unlessStarted(act, since) : act);
  if (hard) return await off(forceOff(machine, ports));
  return await off(await shutdown(machine, step, ports));
}

/** Asks the operating system of a worker to shut down, if the condition still holds at that moment. Gives up if that cannot be read. */
export async function shutDownIf(machine: string, step: Step, ports: Switching, condition: Condition): Promise<ActOutcome> {
  return await step.act("power off", { ...onlyIf(condition, await shutdown(machine, step, ports)), patient: true, giveUpAfter: "2m" });
}

async function shutdown(machine: string, step: Step, ports: Switching): Promise<Act> {
  const asked = await step.read("who can ask it to shut down", (signal) => channelOf(machine, ports, signal));
  return asked === "Talos" ? shutdownOs(machine, ports) : gracefulOff(machine, ports);
}

const unlessStarted = (act: Act, since: StartedSince): Act => ({
  ...act,
  async before(signal) {
    const now = await (act.before ?? act.observe)(signal);
    const seen = now.is === "not-done" ? await since(signal) : undefined;
    return seen === undefined ? now : { is: "done", seen };
  },
});

/** The Talos roles that may shut a machine down. */
const roles = ["os:admin", "os:operator"];

/** Whether Talos answers and would obey a request to shut down. */
export async function channelOf(machine: string, { talos }: Switching, signal: AbortSignal): Promise<"Talos" | "BMC"> {
  try {
    if (!talos.credential().roles.some((role) => roles.includes(role))) return "BMC";
    return (await talos.of(machine).presence(signal)).is === "ours" ? "Talos" : "BMC";
  } catch (error) {
    // Talos is not configured, or the machine's address is not known.
    if (error instanceof LightsoutError) return "BMC";
    throw error;
  }
}
