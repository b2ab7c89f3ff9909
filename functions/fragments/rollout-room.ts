import type { NodeView } from "#adapters/cluster/port.ts";
import { filterAsync, listed } from "#events";
import type { Ports } from "../define.ts";
import { limitOf, type Planned, type RolloutPlan, type Subject } from "../rules/rollout-plan.ts";
import { etcdNow } from "./etcd.ts";
import { scales, sleepNow } from "./sleeper.ts";

export type RolloutPorts = Pick<
  Ports,
  "inventory" | "cluster" | "talos" | "configs" | "storage" | "restrictions" | "childRuns" | "history" | "policy" | "capacity"
>;

/** Where a rollout stands. */
export interface Standing {
  readonly subject: Subject;
  readonly plan: RolloutPlan;
  readonly done: readonly Planned[];
  /** The machines whose runs have not ended, by name. */
  readonly underWay: ReadonlyMap<string, Planned>;
}

/** How many machines may begin now, or why none may. */
export type Room = { readonly count: number; readonly why?: string };

const none = (why: string): Room => ({ count: 0, why });

/**
 * How many of `upcoming` may begin now. Storage, etcd and the machines that are done must be healthy, and the rollout's machines that are
 * away for any reason count against its limit. One look serves all of them, so a large rollout looks no more often than a small one.
 */
export async function roomFor(upcoming: readonly Planned[], standing: Standing, ports: RolloutPorts, signal: AbortSignal): Promise<Room> {
  const { done, plan, subject, underWay } = standing;
  const [next] = upcoming;
  if (!next) return { count: 0 };
  const storage = await ports.storage.health(signal);
  if (!storage.healthy) return none(`storage is not healthy: ${storage.why}`);
  if (next.role === "control-plane") {
    const etcd = await etcdNow(ports, signal);
    if (etcd.is !== "whole") return none(etcd.why);
  }
  const seen = ports.cluster.seen();
  const nodes = new Map((seen?.reachable ? seen.nodes : await ports.cluster.nodes(signal)).map((node) => [node.machine, node]));
  const isDown = (machine: string) => nodes.get(machine)?.ready !== "true";
  const broken = await filterAsync(done.map(({ machine }) => machine).filter(isDown), async (machine) => {
    // A sleeper that is quarantined has failed to wake since.
    return !(await sleepNow(machine, ports)) || (await ports.capacity.of(machine)).entry.quarantine !== undefined;
  });
  if (broken.length > 0) return none(`already ${subject.done}, but no longer Ready: ${listed(broken)}`);

  const limit = storage.none ? limitOf(plan, next) : 1;
  const others = [...plan.order.map(({ machine }) => machine), ...plan.there].filter(
    (machine) => machine !== next.machine && !underWay.has(machine) && !serves(nodes.get(machine)),
  );
  const away = await filterAsync(
    others,
    async (machine) => !(await sleepNow(machine, ports)) && (await ports.restrictions.whyLeftAlone(machine)) === undefined,
  );
  const down = away.filter(isDown);
  if (down.length >= limit) return none(`not Ready, and upgrade.maxUnavailable is ${limit}: ${listed(down)}`);
  const free = await withinMinimums(upcoming.slice(0, Math.max(0, limit - underWay.size - away.length)), underWay, nodes, ports);
  // Cordons and minimums only slow a rollout down. Otherwise a pool that needs all its machines could never be changed.
  return { count: underWay.size === 0 ? Math.max(1, free) : free };
}

const serves = (node: NodeView | undefined): boolean => node?.ready === "true" && !node.unschedulable;

/** How many of these machines may go, in their order, before a pool that scales would have fewer than its minimum in service. */
async function withinMinimums(
  machines: readonly Planned[],
  underWay: Standing["underWay"],
  nodes: ReadonlyMap<string | undefined, NodeView>,
  ports: RolloutPorts,
): Promise<number> {
  if (!machines.some(({ machine }) => scales(machine, ports))) return machines.length;
  const { pools } = await ports.capacity.fleet();
  const inService = (machine: string) => !underWay.has(machine) && serves(nodes.get(machine));
  const spare = new Map([...pools].map(([name, pool]) => [name, pool.members.filter((one) => inService(one.name)).length - pool.minimum]));
  for (const [index, { machine }] of machines.entries()) {
    const { pool } = ports.inventory.machine(machine);
    const left = spare.get(pool);
    if (left === undefined || !inService(machine)) continue;
    if (left <= 0) return index;
    spare.set(pool, left - 1);
  }
  return machines.length;
}
