import { answerOrReason, type Drill, present, type Step } from "#events";
import type { Ports } from "../../../shared/define/define.ts";

const readings = 5;
/** No further reading starts after this time, so that a BMC that stalls cannot fail the step. */
const enoughMs = 60_000;

/**
 * Measures how long the BMC takes for one power reading, which is one request. The median leaves out a login, and a reading that waited
 * behind another request. The result is empty if no BMC answers.
 */
export function measureBmcSpeed(machine: string, step: Step, { history, inventory, power }: Ports): Promise<Pick<Drill, "requestMs">> {
  const measure = async (signal: AbortSignal): Promise<Pick<Drill, "requestMs">> => {
    if (!inventory.machine(machine).bmc) return {};
    const until = history.now() + enoughMs;
    const times: number[] = [];
    for (let count = 0; count < readings && history.now() < until; count += 1) {
      const askedAt = history.now();
      const answer = await answerOrReason(() => power.of(machine, "bmc-only").state(signal));
      if (typeof answer !== "string") times.push(Math.max(0, Math.round(history.now() - askedAt)));
    }
    return present({ requestMs: times.toSorted((one, other) => one - other)[Math.floor((times.length - 1) / 2)] });
  };
  return step.read("measure the speed of its BMC", measure);
}
