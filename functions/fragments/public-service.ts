import { wantsOldResult } from "../compat/old-result.ts";
import { takeOutOfService as present } from "./drain.ts";

/**
 * Cordons and drains a machine in service, after checking that its BMC responds. Asks for approval if pods cannot be moved. With
 * `hard` nothing is drained. `power` is the state that it found, `undone` what was skipped because the cluster does not answer, and `left`
 * the pods that an operator agreed to leave. For compatibility, converting the result to a string gives `power`.
 * @example
 * const { power } = await takeOutOfService(machine, step, ports, false);
 */
export const takeOutOfService: typeof present = async (machine, step, ports, hard) => {
  const found = await present(machine, step, ports, hard);
  return wantsOldResult(step) ? (found.power as never) : Object.defineProperty(found, "toString", { value: () => found.power });
};
