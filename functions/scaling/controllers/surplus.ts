import type { Cluster, NodeView } from "#adapters/cluster/port.ts";
import { surplusTaint } from "#adapters/scheduling/port.ts";
import { minuteMs, resyncMs, type SiteController } from "#events";
import type { Ports } from "../../shared/define/define.ts";
import { watchNodeChanges } from "../../shared/fleet/node-changes.ts";

/** Receives the machines whose Nodes should have the surplus taint, or `undefined` while this instance does not know them. */
export type OnSurplus = (machines: ReadonlySet<string> | undefined) => void;

const atOnce = 8;

const isTainted = ({ taints }: NodeView): boolean => taints.some((taint) => taint.split(/[=:]/, 1)[0] === surplusTaint);

/**
 * Keeps the surplus taint on the Nodes that the scaler has chosen, and off all others. It is separate from the scaler, so that a slow or
 * rejected write delays no wake, and so that it removes old taints on a site where no pool scales any more.
 */
export function surplusController(
  { cluster, inventory, policy, scheduling }: Pick<Ports, "cluster" | "inventory" | "policy" | "scheduling">,
  observed: Pick<Cluster, "watch">,
): SiteController & { readonly onSurplus: OnSurplus } {
  let surplus: ReadonlySet<string> | undefined;
  let wake: (() => void) | undefined;

  const isOutdated = (node: NodeView): node is NodeView & { readonly machine: string } => {
    const { machine } = node;
    if (machine === undefined || !inventory.has(machine)) return false;
    if (!policy.scale.get(inventory.machine(machine).pool)?.consolidate) return isTainted(node);
    // A new leader keeps the taints until its scaler has made a choice, which starts from those taints.
    return surplus !== undefined && surplus.has(machine) !== isTainted(node);
  };

  return {
    name: "surplus",
    task: "update the taint that steers pods away from surplus machines",
    runsOn: "leader",
    everyMs: resyncMs,
    retryMs: minuteMs,
    // If another program keeps removing the taint, this limits the writes.
    minPauseMs: () => 10_000,
    onSurplus(machines): void {
      const hasChanged = machines && (!surplus || machines.symmetricDifference(surplus).size > 0);
      surplus = machines;
      if (hasChanged) wake?.();
    },
    watch(context) {
      wake = context.wake;
      return watchNodeChanges(observed, ({ changed }) => changed.some(isOutdated) && context.wake());
    },
    async reconcile({ each, signal }): Promise<number> {
      const seen = cluster.seen();
      if (!seen?.reachable) return minuteMs;
      await each(seen.nodes.filter(isOutdated), atOnce, async (node) => {
        // A hold or a freeze may have begun while the other Nodes were written.
        if (isOutdated(node)) await scheduling.setSurplus(node.machine, !isTainted(node), signal);
      });
      return resyncMs;
    },
  };
}
