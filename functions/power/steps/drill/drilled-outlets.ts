import { type Drill, type Step, TerminalError } from "#events";
import type { Ports } from "../../../shared/define/define.ts";
import { bmcAnswers } from "../../../shared/probes/mains.ts";
import { isCutByOutlets, type OutletIds, whyUnproven } from "../../../shared/rules/mains.ts";
import { type Cut, cutMains } from "../../../shared/steps/mains.ts";
import { restoreMains } from "../../../shared/steps/outlets.ts";
import { halt, switchOff } from "../../../shared/steps/switch-off.ts";
import { startsByItself, untilBmcAnswers } from "../../../shared/steps/switch-on.ts";

/** What a drill has verified about a machine's outlets, or the error with which the drill ends once the machine is back in service. */
export type Shown = Pick<Drill, "outlets" | "startsWithMains"> | TerminalError;

/**
 * Shuts a machine down, and turns its outlets off if it has any. A `TerminalError` from the outlets is returned instead of thrown, because
 * the machine must be brought back first.
 */
export async function switchOffForDrill(machine: string, step: Step, ports: Ports): Promise<Cut | TerminalError | undefined> {
  const facts = ports.inventory.machine(machine);
  if (!isCutByOutlets(facts)) await switchOff(machine, false, step, ports);
  if (!facts.mains) return undefined;
  const how = isCutByOutlets(facts) ? await halt(machine, step, ports) : { isDown: true };
  return await cutMains(machine, step, ports, how).catch((error: unknown) => {
    if (error instanceof TerminalError) return error;
    throw error;
  });
}

/**
 * Turns the outlets of a powered-off machine on again. The outlets are verified if the machine then starts by itself, or if its BMC stopped
 * responding while they were off and responds again. Neither happens if the outlets feed another machine, or if this machine has another
 * power supply.
 */
export async function proveOutlets(
  machine: string,
  outlets: OutletIds,
  cut: Cut | TerminalError | undefined,
  step: Step,
  ports: Ports,
): Promise<Shown> {
  if (cut === undefined || cut instanceof TerminalError) return cut ?? {};
  const hasBmc = !isCutByOutlets(ports.inventory.machine(machine));
  // Ask several times, because even a powered BMC misses a request now and then.
  const asked = (signal: AbortSignal) => bmcAnswers(machine, ports, signal);
  const wasSilent =
    hasBmc && !cut.bmcAnswers && !(await step.until("see whether its BMC answers without mains", asked, { every: "15s", within: "30s" }));
  await restoreMains(machine, step, ports, { as: "back on" });
  const failed = async (what: string, hint: string) => {
    await step.run("forget what an earlier drill has shown", () => ports.drills.forgetOutlets(machine));
    return new TerminalError(`The drill could not verify the outlets of ${machine}: ${what}`, { hint });
  };
  if (cut.result === "already")
    return failed("they were off before it went down", "Check that its power cables match mains: in lightsout.yaml");
  if (whyUnproven(ports.inventory.machine(machine), { outlets }) !== undefined)
    return failed("the outlets under mains: have changed since the approval", `lightsout drill ${machine}`);
  if (cut.lostCluster) return failed("the cluster stopped responding when they were turned off", "Check what else is plugged into them");
  if (hasBmc && !(await untilBmcAnswers(machine, step, ports))) return failed("its BMC has not responded since", "Check its BMC");
  if (await startsByItself(machine, hasBmc, step, ports)) return { outlets, startsWithMains: true };
  if (wasSilent) return { outlets };
  return failed(
    `${hasBmc ? "its BMC kept responding while they were off, and " : ""}it did not start when they came on`,
    "Check that all its power cables use these outlets, and set its firmware to power on when power is restored",
  );
}
