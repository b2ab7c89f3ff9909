import type { Cluster } from "#adapters/cluster/port.ts";
import { cordonedByUs, type NodeView } from "#adapters/cluster/port.ts";
import {
  bucketCopy,
  groupByPlace,
  lightsout,
  machineRecord,
  type Problem,
  program,
  type RuntimeContext,
  resyncMs,
  type SiteController,
  withRest,
} from "#events";
import type { Ports } from "../../shared/define/define.ts";
import { nodeChanges } from "../../shared/fleet/node-changes.ts";
import { readFacts } from "../../shared/fleet/read-facts.ts";
import { shouldServe } from "../../shared/fleet/status.ts";

/** When Lightsout first saw someone else's cordon. Kubernetes does not record that time reliably. */
interface CordonRecord {
  readonly machine: string;
  readonly since: number;
}

const cordonRecord = machineRecord<CordonRecord>("seen", "foreign-cordon.");

/** Long enough for a drain and a firmware update. */
const lastingHours = 4;
const atOnce = 16;

/** Reports Ready Nodes that a person or another controller has left cordoned. It never removes such a cordon. */
export function cordonsController(runtime: RuntimeContext, ports: Ports, observed: Pick<Cluster, "watch">): SiteController {
  const { clock, picture, site, store } = runtime;

  /** The Nodes that someone else has cordoned, by machine; `undefined` while the cluster does not answer. */
  const cordonedNodes = (): Map<string, NodeView> | undefined => {
    const seen = ports.cluster.seen();
    if (!seen?.reachable) return undefined;
    const foreign = seen.nodes.filter((node) => node.unschedulable && cordonedByUs(node, site) === undefined);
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
        const begun = [...nodes.keys().filter((machine) => !cordonRecord.in(stored, machine))];
        await each(ended, atOnce, ({ machine }) => cordonRecord.change(store, machine, () => null));
        await each(begun, atOnce, (machine) =>
          cordonRecord.change(store, machine, (known) => (known ? undefined : { machine, since: clock.now() })),
        );
        return resyncMs;
      },
      async problems(): Promise<Problem[] | undefined> {
        const nodes = cordonedNodes();
        if (!nodes) return undefined;
        const stored = await bucketCopy(picture, "seen");
        const lasting = [...nodes].flatMap(([machine, node]) => {
          const since = cordonRecord.in(stored, machine)?.since ?? clock.now();
          const hasLasted = node.ready === "true" && clock.now() - since >= lastingHours * 3_600_000;
          return hasLasted ? { machine, node: node.name, since: new Date(since).toISOString() } : [];
        });
        if (lasting.length === 0) return [];
        const factsOf = await readFacts({ runtime, ports }, { nodes });
        const forgotten = lasting.filter(({ machine }) => {
          const facts = factsOf(ports.inventory.machine(machine));
          // An unhealthy machine is already reported as another problem, and may have been cordoned for that reason.
          return shouldServe(facts) && !facts.hold && !facts.entry.quarantine && facts.health?.trouble?.downSince === undefined;
        });
        return groupByPlace("foreign-cordon", "rack", forgotten, (name) => ports.inventory.machine(name)).map(
          ({ first, who, ...group }) => ({
            ...group,
            severity: "normal",
            what: `${who} Ready, but cordoned by someone else for over ${lastingHours} hours`,
            why: "A cordoned Node takes no new pods, and Lightsout removes only its own cordons. If the cordon is intended, hold the machine",
            commands: [program("kubectl", "uncordon", first.node), lightsout("hold", first.machine, "--reason", "cordoned on purpose")],
          }),
        );
      },
    },
  );
}
