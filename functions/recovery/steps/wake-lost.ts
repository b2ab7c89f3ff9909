import { type ActOutcome, answerOrReason, minuteMs, type Step } from "#events";
import type { Ports } from "../../shared/define/define.ts";
import { graceMsOf } from "../../shared/probes/watcher.ts";
import { powerOnStep } from "../../shared/rules/journals.ts";
import { cordonLost } from "../../shared/steps/cordon-lost.ts";
import { powerOn } from "../../shared/steps/power.ts";
import { nodeIfReachable } from "../../shared/steps/restarted.ts";
import { orBackInService } from "../../shared/steps/service.ts";
import { prefixed, unlessNeedless } from "../../shared/steps/steps.ts";
import { isInMaintenance } from "./maintenance.ts";

/** A requested recovery has no grace period, but its machine needs time to boot too. */
const leastBootMs = 3 * minuteMs;

/**
 * Cordons an unresponsive machine that has only Wake-on-LAN, and wakes it once. Its storage is not released. The machine is `down` if it
 * has not responded within its grace period, if an operator has attested that it is off, or if it starts into maintenance mode.
 */
export async function wakeLost(machine: string, run: Step, ports: Ports): Promise<"woken" | "back" | "down"> {
  const step = prefixed(run, "without a fence: ");
  const isAttested = async (): Promise<boolean> =>
    ["confirms", "unrequested"].includes((await ports.manualFences.attestation(machine)) ?? "");
  if (await step.read("see whether it is attested off", isAttested)) return "down";
  await cordonLost(machine, step, ports);

  // Somebody may be working on an unresponsive machine, so it is woken without approval only if it is configured with `foundOff: power-on`.
  const mayStart =
    ports.inventory.machine(machine).foundOff === "power-on" &&
    !(await step.read("see whether it is in maintenance", (signal) => isInMaintenance(machine, ports, signal)));
  if (!mayStart) {
    const look = async (signal: AbortSignal): Promise<"back" | "down" | null> => {
      if ((await nodeIfReachable(machine, ports, signal))?.ready === "true") return "back";
      return (await isAttested()) || (await awaitsConfiguration(machine, ports, signal)) ? "down" : null;
    };
    const ask = wakeQuestion(machine);
    const question = { ask, plan: { machine }, within: "24h", needless: look, doneWhenOvertaken: true } as const;
    await orBackInService(machine, step, ports, () => step.approve("look at it", question));
    const found = await step.read("see what has become of it", look);
    if (found) return found;
  }
  const bootMs = await step.read("how long it may take to return", async () => Math.max(leastBootMs, await graceMsOf(machine, ports)));
  const whyNot = async (): Promise<string | null> => ((await isAttested()) ? "an operator has confirmed that it is off" : null);
  const wake = unlessNeedless(whyNot, { ...powerOn(machine, ports), settle: `${bootMs}ms`, within: "1m" });
  const { code, result } = await step.act(powerOnStep, wake, { attempts: 1 });
  return code === "not-needed" ? "down" : afterWake[result];
}

async function awaitsConfiguration(machine: string, { os, talos }: Ports, signal: AbortSignal): Promise<boolean> {
  if (talos.absent || !os.hasAddress(machine)) return false;
  // An unusable talosconfig must not end the recovery.
  const presence = await answerOrReason(() => talos.of(machine).presence(signal));
  return typeof presence !== "string" && presence.is === "maintenance";
}

const afterWake = { done: "woken", already: "back", "left-undone": "down" } as const satisfies Record<ActOutcome["result"], string>;

function wakeQuestion(machine: string): string {
  const state = `${machine} stopped responding, and Lightsout cannot confirm that it is off, so its volumes stay attached`;
  return `${state}. Lightsout can only wake it. Check it first, because somebody may be working on it. Wake it now? If it is hung, power it off manually first`;
}
