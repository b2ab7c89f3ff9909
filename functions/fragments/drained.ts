import { type Act, type ActOutcome, RefusedError, type Step, switchesOff } from "#events";
import type { Ports } from "../define.ts";
import { takesPods } from "../rules/journals.ts";
import { detachedOrAgreed } from "./detached.ts";
import { nodeIfReachable } from "./restarted.ts";
import { cordonAndDrain } from "./service.ts";
import { prefixed } from "./steps.ts";

type Draining = Pick<Ports, "inventory" | "cluster" | "storage">;

/** How often one act cordons and drains its machine before it gives up. */
const mostDrains = 2;

/**
 * Performs an act that takes a machine down in an orderly way, but not while its Node takes pods. An act may wait for hours, and meanwhile
 * a deleted Node may register again, or somebody may uncordon it. Then the machine is cordoned and drained first.
 */
export async function actWhenDrained(
  name: string,
  act: Act,
  step: Step,
  ports: Draining,
  options?: Parameters<Step["act"]>[2],
): Promise<ActOutcome> {
  const { machine, verb } = act;
  // A plan has not really cordoned the Node.
  const checked = step.self.isPlan ? act : unlessItTakesPods(act, ports);
  let outcome = await step.act(name, checked, options);
  for (let drains = 1; outcome.seen === takesPods; drains += 1) {
    if (drains > mostDrains)
      throw new RefusedError(`${machine} keeps running, because something uncordons its Node again and again`, {
        hint: "Stop that, and request it again",
      });
    const its = prefixed(step, `${name}, try ${drains + 1}: `);
    await cordonAndDrain(machine, its, ports);
    await detachedOrAgreed(machine, its, ports);
    outcome = await its.act(name, checked, options);
    // The runbook counts the time without power from the first try.
    if (outcome.seen !== takesPods && switchesOff(verb))
      await its.sleep("let it be off long enough", ports.inventory.machine(machine).offFor);
  }
  return outcome;
}

/** If the cluster does not answer, the guard `hold` decides: it lets only hard orders pass. */
const unlessItTakesPods = (act: Act, ports: Draining): Act => ({
  ...act,
  async before(signal) {
    const [now, node] = await Promise.all([(act.before ?? act.observe)(signal), nodeIfReachable(act.machine, ports, signal)]);
    const isOpen = node !== undefined && !node.unschedulable && (node.ready === "true" || node.ready === "false");
    return now.is === "not-done" && isOpen ? { is: "done", seen: takesPods, isNeedless: true } : now;
  },
});
