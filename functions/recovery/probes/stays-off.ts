import type { NodeView } from "#adapters/cluster/port.ts";
import { explain } from "#events";
import type { Ports } from "../../shared/define/define.ts";

interface Known {
  readonly node: () => Promise<NodeView | undefined>;
  /** Whether the store records an out-of-service taint that Lightsout has set. Used while the cluster is unreachable. */
  readonly hasOwnTaint: () => Promise<boolean>;
  /** An operator has confirmed that the Node has no such taint. Used if the Node could never be read. */
  readonly isConfirmed: boolean;
}

/** Why the machine must not start by accident, as some do when their BMC restarts. `undefined` if nothing relies on its being off. */
export async function whyMustStayOff(
  machine: string,
  ports: Pick<Ports, "cluster" | "restrictions">,
  known: Known,
): Promise<string | undefined> {
  const risk = "and a BMC restart can power it on";
  if (await ports.restrictions.hasOldEtcd(machine)) return `${machine} is kept off because of its old etcd data, ${risk}`;
  const tainted = `${machine} has the out-of-service taint, which relies on it being off, ${risk}. Finish its recovery first: lightsout why ${machine}`;
  try {
    return (await known.node())?.outOfService ? tainted : undefined;
  } catch (error) {
    // This machine may be the reason that the cluster is down, so fall back to the last observed state instead of refusing.
    const last = ports.cluster.seen()?.nodes.find((node) => node.machine === machine);
    if (last?.outOfService || (await known.hasOwnTaint())) return tainted;
    if (last || known.isConfirmed) return undefined;
    return `its Node cannot be checked for an out-of-service taint (${explain(error)}). If it has none: --confirm ${machine}`;
  }
}
