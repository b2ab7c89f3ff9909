import { RefusedError, type Step } from "#events";
import type { Ports } from "../define/define.ts";
import { wakesOnly } from "../rules/ways.ts";
import { channelOf, requireShutdown } from "./switch-off.ts";

// Steps for a machine that Lightsout can only wake with Wake-on-LAN: nothing can force it off, and nothing can confirm that it is off.

/**
 * Refuses a power-off request, before anything is drained, if nothing can power the machine off now. Returns a warning if the machine is
 * already unresponsive.
 */
export async function requireWayToSwitchOff(machine: string, hard: boolean, step: Step, ports: Ports): Promise<string | undefined> {
  if (!hard) await requireShutdown(machine, step, ports);
  const facts = ports.inventory.machine(machine);
  if (!wakesOnly(facts) || (hard && facts.mains)) return undefined;
  const hint = facts.mains
    ? `Power it off manually, or turn its outlets off: lightsout power off ${machine} --hard`
    : "Power it off manually, or plug it into an outlet listed under mains: in lightsout.yaml";
  const warning = await step.read("see that it can be switched off", async (signal) => {
    const { state } = await ports.power.of(machine).state(signal);
    if (state === "off") return null;
    if (hard) throw new RefusedError(`${machine} cannot be forced off: Lightsout can only wake it`, { hint });
    if (state === "unknown") return `${machine} did not respond, so it was not shut down. It may be off or hung`;
    if ((await channelOf(machine, ports, signal)) === "Talos") return null;
    throw new RefusedError(`Only Talos can shut ${machine} down, and its Talos API is unavailable`, { hint });
  });
  return warning ?? undefined;
}
