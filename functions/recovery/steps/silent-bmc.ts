import { type Act, isDeviceFailure, type Step } from "#events";
import { type LifePorts, noteMark } from "../../shared/probes/life.ts";

/**
 * Wraps `step` so that a BMC that does not respond to the reading before a power-off is recorded as silent. No guard runs while that
 * reading fails, and the BMC may have lost power together with its machine, which then boots.
 */
export const notingSilentBmc = (machine: string, step: Step, ports: LifePorts): Step => ({
  ...step,
  act(name, act, options) {
    if (act.verb !== "force-off" && act.verb !== "power-off") return step.act(name, act, options);
    const before: Act["observe"] = async (signal) => {
      try {
        return await (act.before ?? act.observe)(signal);
      } catch (error) {
        if (isDeviceFailure(error)) await noteMark(machine, { power: "silent" }, ports);
        throw error;
      }
    };
    return step.act(name, { ...act, before }, options);
  },
});
