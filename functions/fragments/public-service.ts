import { wantsOldResult } from "../compat/old-result.ts";
import { takeOutOfService as present } from "./drain.ts";

/**
 * Cordons and drains a machine that serves, after checking that its BMC answers. A person is asked about pods that cannot be moved. With
 * `hard` nothing is drained. `power` is the state that it found, `undone` what was skipped because the cluster does not answer, and `left`
 * the pods that a person agreed to leave. As text, the result is its `power`, which is all that it used to be.
 * @example
 * const { power } = await takeOutOfService(machine, step, ports, false);
 */
export const takeOutOfService: typeof present = async (machine, step, ports, hard) => {
  const found = await present(machine, step, ports, hard);
  return wantsOldResult(step) ? (found.power as never) : Object.defineProperty(found, "toString", { value: () => found.power });
};
