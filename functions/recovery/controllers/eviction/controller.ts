import { type Cluster, hasEvictionCordon, type NodeView, type Picture } from "#adapters/cluster/port.ts";
import { evictedNodeReturned, minuteMs, type RuntimeContext, resyncMs, type SiteController, stableId } from "#events";
import type { Ports } from "../../../shared/define/define.ts";
import { findEvictionProblems } from "./problems.ts";

const retryMs = 5 * minuteMs;

/**
 * Starts `end-eviction` for a machine that is back and still has the cordon of an early eviction. The controller reads the cordon from the
 * Node, so the cordon is also removed after Lightsout has crashed, or after `evictAfter` was unset. Another run that cordons the machine
 * takes over the cordon and removes it itself.
 */
export function evictionsController(runtime: RuntimeContext, ports: Ports, observed: Pick<Cluster, "watch">): SiteController {
  const { bus, clock, site } = runtime;
  const { evictions, inventory } = ports;
  const isUsed = inventory.machines().some(({ evictAfter }) => evictAfter !== undefined);
  const cordoned = new Map<string, NodeView>();
  /** When the removal of each cordon was last requested, on the monotonic clock. */
  const requestedAt = new Map<string, number>();
  let isWatching = false;

  /** Every lease renewal of a cordoned, Ready Node wakes the controller. That is how it notices the end of a hold or freeze. */
  const onPicture = ({ changed, nodes, reachable }: Picture, wake: () => void): void => {
    if (!isWatching || !reachable) cordoned.clear();
    const news = isWatching ? changed : nodes;
    isWatching = reachable;
    for (const node of reachable ? news : []) {
      const { machine } = node;
      if (machine === undefined) continue;
      if (hasEvictionCordon(node, site) && inventory.has(machine)) {
        cordoned.set(machine, node);
        if (node.ready === "true") wake();
      } else if (cordoned.delete(machine)) requestedAt.delete(machine);
    }
  };

  const uncordon = async ([machine, node]: readonly [string, NodeView]): Promise<void> => {
    if ((await evictions.whyCordonStays(machine, node)) !== undefined) return void requestedAt.delete(machine);
    if (clock.mono() - (requestedAt.get(machine) ?? -retryMs) < retryMs) return;
    const id = stableId("returned", machine, node.leaseRenewed ?? "");
    await bus.publish(evictedNodeReturned, { machine }, { id, source: `lightsout/${site}/evictions` });
    requestedAt.set(machine, clock.mono());
  };

  return {
    name: "evictions",
    task: "uncordon machines that have returned after an early eviction",
    runsOn: "leader",
    source: "evictions",
    everyMs: minuteMs,
    watch: ({ wake }) => observed.watch((picture) => onPicture(picture, wake)),
    async reconcile({ each }): Promise<number> {
      await each([...cordoned], 8, uncordon);
      return resyncMs;
    },
    async problems() {
      const stuck = [...cordoned].flatMap(([machine, { name }]) => (requestedAt.has(machine) ? { machine, node: name } : []));
      return isWatching ? await findEvictionProblems({ isUsed, stuck }, runtime, ports) : undefined;
    },
  };
}
