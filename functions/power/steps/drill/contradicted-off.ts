import { ignoreDeviceFailure, type Step, TerminalError } from "#events";
import type { Ports } from "../../../shared/define/define.ts";

/** The error with which a drill ends if the BMC still contradicts its own Off. Such a machine's storage could never be released. */
export async function contradictedOff(machine: string, step: Step, { inventory, power }: Ports): Promise<TerminalError | undefined> {
  if (!inventory.machine(machine).bmc?.can?.includes("prove-off")) return undefined;
  const raw = await step.read("check that its BMC confirms Off", async (signal) => {
    const status = await power.of(machine).state(signal).catch(ignoreDeviceFailure);
    return status?.contradicted ? status.raw : null;
  });
  if (raw === null) return undefined;
  return new TerminalError(`${machine} is back in service, but a recovery could not prove that it is off: its power stayed ${raw}`, {
    hint: `Check that the BMC can press the power button, and restart or update the BMC. Then: lightsout drill ${machine} --force-off`,
  });
}
