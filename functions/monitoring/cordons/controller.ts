import type { Cluster, NodeView } from "#adapters/cluster/port.ts";
import { bucketCopy, type Problem, type RuntimeContext, resyncMs, type SiteController, withRest } from "#events";
import type { Ports } from "../../shared/define/define.ts";
import { nodeChanges } from "../../shared/fleet/node-changes.ts";
import { cordonRecord } from "../../shared/records/cordons.ts";
import { hasForeignCordon } from "../../shared/rules/out-for-repair.ts";
import { findLastingCordons } from "./forgotten.ts";

const atOnce = 16;

/** Reports Ready Nodes that a person or another controller has left cordoned. It never removes such a cordon. */
export function cordonsController(runtime: RuntimeContext, ports: Ports, observed: Pick<Cluster, "watch">): SiteController {
  const { clock, picture, site, store } = runtime;
  const findLasting = findLastingCordons(runtime, ports);

  /** The Nodes that someone else has cordoned, by machine; `undefined` while the cluster does not answer. */
  const cordonedNodes = (): Map<string, NodeView> | undefined => {
    const seen = ports.cluster.seen();
    if (!seen?.reachable) return undefined;
    const foreign = seen.nodes.filter((node) => hasForeignCordon(node, site));
    return new Map(
      foreign.flatMap((node) => (node.machine !== undefined && ports.inventory.has(node.machine) ? [[node.machine, node]] : [])),
    );
  };

  return withRest(
    { clock, inputs: [nodeChanges(observed)] },
    {
      name: "cordons",
      task: "watch for forgotten cordons",
      runsOn: "leader",
      source: "cordons",
      everyMs: 2 * 60_000,
      async reconcile({ each }): Promise<number> {
        const nodes = cordonedNodes();
        if (!nodes) return resyncMs;
        const stored = await bucketCopy(picture, "seen");
        const ended = cordonRecord.allIn(stored).filter(({ machine }) => !nodes.has(machine));
        const begun = [...nodes].filter(([machine]) => cordonRecord.in(stored, machine)?.bootId === undefined);
        await each(ended, atOnce, ({ machine }) => cordonRecord.change(store, machine, () => null));
        await each(begun, atOnce, ([machine, { bootID }]) =>
          cordonRecord.change(store, machine, (known) => ({ machine, since: clock.now(), bootId: bootID, ...known })),
        );
        return resyncMs;
      },
      async problems(): Promise<Problem[] | undefined> {
        const nodes = cordonedNodes();
        return nodes && findLasting(nodes);
      },
    },
  );
}
