import type { Act, Step } from "#events";
import type { Ports } from "../define/define.ts";
import { gracefulOff } from "./power.ts";

/**
 * Wraps `step` for a machine that is still reachable on the network. Before the BMC forces the machine off, its power button is pressed
 * once, and the machine gets a minute to stop its pods and unmount its disks. If it powers off in that time, the force-off counts as done.
 */
export function buttonFirst(machine: string, step: Step, ports: Ports): Step {
  const { can } = ports.inventory.machine(machine).bmc ?? {};
  // A device that cannot confirm that the machine is off could not tell whether the button has worked.
  if (can && !(can.includes("graceful-off") && can.includes("prove-off"))) return step;
  let isTried = false;
  return {
    ...step,
    async act(name, cut, options) {
      if (cut.verb !== "force-off" || isTried) return await step.act(name, cut, options);
      isTried = true;
      // No operator is asked if the machine is still on after the minute, or if the BMC fails. The force-off that follows handles both.
      const press: Act = {
        ...gracefulOff(machine, ports, "60s"),
        before: cut.before ?? cut.observe,
        observe: cut.observe,
        every: "2s",
        within: "1s",
      };
      const pressed = await step.act("press its power button", press, { attempts: 1 });
      // If the button has worked, do not call `before` again: it must keep the readings that it took while the machine was still running.
      const outcome = await step.act(name, pressed.result === "done" ? { ...cut, before: cut.observe } : cut, options);
      return outcome.result === "already" && pressed.result !== "already" ? { ...outcome, result: "done" } : outcome;
    },
  };
}
