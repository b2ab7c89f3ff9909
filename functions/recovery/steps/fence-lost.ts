import { DeniedError, RefusedError, type Step } from "#events";
import type { Ports } from "../../define.ts";
import { fence } from "../../fragments/fence.ts";
import type { PowerCutPorts } from "../../fragments/mains.ts";
import { uncordon, untaint } from "../../fragments/service.ts";
import { askBmc } from "../../probes/mains.ts";

/** `cut`: this run has cut its power. `found-off`: it was off, and may be switched on. `started`: somebody else has switched it on since. */
type Fenced = { readonly is: "cut" | "found-off" | "started"; readonly isRevival: boolean };

/**
 * Fences a lost machine. If its BMC proves that it is off already, its pods are freed first, and only the power-on waits for a person.
 *
 * @param mayPowerOn asks about a machine that was found off, and returns false if it has started meanwhile
 */
export async function fenceLost(
  machine: string,
  step: Step,
  ports: PowerCutPorts & Pick<Ports, "history">,
  mayPowerOn: () => Promise<boolean>,
): Promise<Fenced> {
  const { evidence } = ports.history;
  const found = { isOff: false, asksLater: false };
  const foundOff = async (): Promise<void> => {
    found.isOff = true;
    found.asksLater = await step.read("see whether its BMC proves it off", async (signal) => {
      if (!ports.inventory.machine(machine).bmc || (await evidence?.of(machine))?.isDisproved) return false;
      const status = await askBmc(machine, ports, signal);
      return typeof status !== "string" && status.state === "off";
    });
    if (!found.asksLater && !(await mayPowerOn())) throw new RefusedError(`${machine} has started: there is nothing to recover`);
  };
  const wasOffLongEnough = (): Promise<boolean> =>
    step.read("see whether it has been off long enough", () => evidence?.suspects.get(machine)?.verdict() === "off");
  try {
    const { isRevival } = await fence(machine, step, ports, foundOff, wasOffLongEnough);
    if (found.asksLater && !(await mayPowerOn())) return { is: "started", isRevival };
    return { is: found.isOff ? "found-off" : "cut", isRevival };
  } catch (error) {
    // Nobody watches its power from now on, and it must be able to serve when somebody starts it.
    if (found.asksLater && (error instanceof DeniedError || error instanceof RefusedError)) {
      await untaint(machine, step, ports);
      await uncordon(machine, step, ports);
    }
    throw error;
  }
}
