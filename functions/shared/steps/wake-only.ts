import { RefusedError, type Step } from "#events";
import type { Ports } from "../define/define.ts";
import { cannotBeCut, wakesOnly } from "../rules/ways.ts";
import { checkRecovered } from "./checks.ts";
import { cordonLost } from "./cordon-lost.ts";
import { isInMaintenance } from "./maintenance.ts";
import { powerOn } from "./power.ts";
import { nodeIfReachable } from "./restarted.ts";
import { orBackInService, proveReturned, uncordon } from "./service.ts";
import { prefixed } from "./steps.ts";
import { channelOf, requireShutdown } from "./switch-off.ts";
import { inAnyBoot, noteLastAgents } from "./takes-pods.ts";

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

/**
 * Brings back an unresponsive machine that cannot be fenced: cordon it, ask an operator to check it, wake it, and verify that it is back.
 * Its storage is not released. Returns false if the machine should be fenced after all, because it can be forced off or an operator attests
 * that it is off.
 */
export async function wakeLost(machine: string, run: Step, ports: Ports): Promise<boolean> {
  const facts = ports.inventory.machine(machine);
  if (!cannotBeCut(facts)) return false;
  const step = prefixed(run, "without a fence: ");
  const look = async (signal: AbortSignal) => {
    if ((await nodeIfReachable(machine, ports, signal))?.ready === "true") return "back";
    return (await ports.power.of(machine).state(signal)).state === "off" ? "attested" : null;
  };
  if ((await step.read("see whether it is attested off", look)) === "attested") return false;
  const agents = await noteLastAgents(machine, step, ports);
  await cordonLost(machine, step, ports);

  // Somebody may be working on an unresponsive machine, so it is woken without approval only if it is configured with `foundOff: power-on`.
  const unasked = { ...powerOn(machine, ports), within: "1m" } as const;
  const mayStart =
    facts.foundOff === "power-on" &&
    !(await step.read("see whether it is in maintenance", (signal) => isInMaintenance(machine, ports, signal)));
  let woken = mayStart ? await step.act("try to wake it", unasked, { attempts: 1 }) : undefined;
  if (!woken || woken.result === "left-undone") {
    const ask =
      `${machine} stopped responding, and Lightsout cannot confirm that it is off, so its volumes stay attached. Lightsout can only wake it. ` +
      `If it is hung, power it off manually. If it is off, somebody may be working on it. Wake it now? To free its volumes instead: lightsout attest ${machine} off --reason "I saw it off"`;
    const question = { ask, plan: { machine }, within: "24h", needless: look, doneWhenOvertaken: true } as const;
    await orBackInService(machine, step, ports, () => step.approve("look at it", question));
    const found = await step.read("see what has become of it", look);
    if (found === "attested") return false;
    if (found !== "back") woken = await step.act("power on", powerOn(machine, ports));
  }
  // The machine may only have been disconnected from the network, so a new boot id is not required.
  await proveReturned(machine, step, ports, null);
  const finishChecks = await checkRecovered(machine, inAnyBoot(Object.keys(agents)), step, ports);
  await uncordon(machine, step, ports);
  await finishChecks();
  if (woken?.result === "done") step.endsAs(undefined, "it was woken");
  else step.endsAs("needless", "it came back without being woken");
  return true;
}
