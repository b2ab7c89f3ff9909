import type { Powers, Receipt } from "#adapters/power/port.ts";
import type { CheckName } from "#adapters/power/transcript.ts";
import { GateClosedError, hasUnknownEffect, pauseAfterRefusal } from "#events";
import { findingOf, type HardwareFinding, notTried } from "./checks.ts";
import type { Recorder } from "./recorder.ts";

export type Device = ReturnType<Powers["of"]>;

const failed: HardwareFinding = { result: "failed", seen: "" };
const passed: HardwareFinding = { result: "passed", seen: "" };

/** Turns a run's changes of power into steps. Each has passed once the BMC reports the new state. */
export function createStepWatcher(recorder: Recorder): (power: Device) => Device {
  let open: { readonly check: CheckName; readonly end: (finding: HardwareFinding) => void; wanted?: "on" | "off" | undefined } | undefined;

  const act = async (check: CheckName, wanted: "on" | "off", send: () => Promise<Receipt>): Promise<Receipt> => {
    // A request that the BMC has refused for the moment is repeated in the same step.
    const step = open?.check === check && !open.wanted ? open : { check, end: recorder.begin(check) };
    open = undefined;
    try {
      const receipt = await send();
      step.end(receipt.did === "already" ? notTried("") : failed);
      if (receipt.did === "sent") open = { ...step, wanted };
      return receipt;
    } catch (error) {
      // A closed gate is no result of the BMC.
      step.end(error instanceof GateClosedError ? notTried("") : findingOf(error));
      if (hasUnknownEffect(error)) open = { ...step, wanted };
      else if (pauseAfterRefusal(error) !== undefined) open = step;
      throw error;
    }
  };

  return (device) => {
    const power = recorder.watch(device);
    return {
      ...power,
      on: (permit) => act("power-on", "on", () => power.on(permit)),
      off: (permit, how) => act(how === "hard" ? "force-off" : "graceful-off", "off", () => power.off(permit, how)),
      async state(signal) {
        const status = await power.state(signal);
        if (open?.wanted === status.state) {
          open.end(passed);
          open = undefined;
        }
        return status;
      },
    };
  };
}
