import type { NodeView } from "#adapters/cluster/port.ts";
import { type Act, type ActOutcome, GateClosedError, RefusedError, type Step, switchesOff, withTimeout } from "#events";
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

/** How long the cluster has for its answer right before an act is sent. */
const lastLookMs = 3000;

const isOpen = (node: NodeView | undefined) =>
  node !== undefined && !node.unschedulable && (node.ready === "true" || node.ready === "false");

/**
 * If the cluster does not answer, the guard `hold` decides: it lets only hard orders pass. But the cluster may be back when that guard asks,
 * so a Node that was not seen is read once more before the act is sent.
 */
function unlessItTakesPods(act: Act, ports: Draining): Act {
  const { machine, verb } = act;
  let wasSeen = false;
  return {
    ...act,
    async before(signal) {
      const [now, node] = await Promise.all([(act.before ?? act.observe)(signal), nodeIfReachable(machine, ports, signal)]);
      wasSeen = node !== undefined;
      return now.is === "not-done" && isOpen(node) ? { is: "done", seen: takesPods, isNeedless: true } : now;
    },
    async perform(permit) {
      if (!wasSeen && isOpen(await nodeIfReachable(machine, ports, withTimeout(permit.signal, lastLookMs))))
        throw new GateClosedError(machine, verb, "its Node takes pods");
      return act.perform(permit);
    },
  };
}
