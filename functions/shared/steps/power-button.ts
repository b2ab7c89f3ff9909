import type { Act, ActOutcome, Step } from "#events";
import type { PublicPorts } from "../define/define.ts";
import { gracefulOff } from "./power.ts";
import { actUnder, type PremiseOption } from "./premise.ts";
import type { Adapt } from "./steps.ts";

/**
 * Presses the power button of a machine that is still reachable, and gives it a minute to stop its pods and unmount its disks. No operator
 * is asked if the machine stays on or the BMC fails, because a forced power-off follows. `undefined` if the button cannot be used.
 *
 * @param cut the forced power-off, whose readings the press shares
 */
export async function pressButtonBefore(
  cut: Act,
  adapt: Adapt,
  step: Step,
  ports: Pick<PublicPorts, "inventory" | "power">,
  { premise }: PremiseOption = {},
): Promise<ActOutcome["result"] | undefined> {
  const { machine, observe, before = observe } = cut;
  const { can } = ports.inventory.machine(machine).bmc ?? {};
  // A device that cannot confirm that the machine is off could not tell whether the button has worked.
  if (can && !(can.includes("graceful-off") && can.includes("prove-off"))) return undefined;
  const press: Act = { ...gracefulOff(machine, ports, "60s"), before, observe, every: "2s", within: "1s" };
  return (await actUnder(premise, step, "press its power button", adapt(press), { attempts: 1 })).result;
}
