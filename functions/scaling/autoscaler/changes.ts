import type { NodeName } from "#adapters/autoscaler/port.ts";
import { listed, RefusedError } from "#events";
import type { Ports } from "../../shared/define/define.ts";
import { isInService, type Member, type Pool, staysAwake, whyNotWoken } from "../../shared/fleet/fleet.ts";
import { isInGroup, type Order, type PoolState, providerIdOf, statusesIn, wakeable, whyLeftOut } from "./group.ts";

/** The ports that the calls of cluster-autoscaler use. */
export type Scaling = Pick<Ports, "capacity" | "inventory" | "policy" | "scheduling" | "storage">;

/** Changes the requests of a pool, or throws `RefusedError`. It is called again after a write conflict. */
export type Edit = (orders: Map<string, Order>) => void;

/** Keeps the record of a pool's requests small. cluster-autoscaler asks for 1,000 machines at most by default. */
const maxOrders = 2000;

/** Requests the wake of `count` more sleeping machines. */
export function addWakes(seen: Omit<PoolState, "orders">, count: number, ports: Scaling): Edit {
  const { fleet, pool } = seen;
  return (orders) => {
    if (orders.size + count > maxOrders) throw new RefusedError(`at most ${maxOrders} machines of pool ${pool.name} wake at a time`);
    const free = new Set(wakeable({ ...seen, orders }, ports, true).slice(0, count));
    if (free.size < count) {
      const held = pool.members
        .filter((one) => one.state === "asleep" && !one.run && !free.has(one) && !orders.has(one.name))
        .map((one) => `${one.name} (${whyNotWoken(one, fleet.now) ?? "a power cap"})`);
      const why = held.length > 0 ? `not ${listed(held)}` : "no other machine is asleep";
      throw new RefusedError(`only ${free.size} of ${count} machines of pool ${pool.name} can be woken: ${why}`);
    }
    for (const member of free) orders.set(member.name, { to: "wake", at: fleet.now });
  };
}

/**
 * Withdraws up to `count` wakes: those that have failed, then those without a Node, then the others. It never refuses, and also withdraws
 * wakes that cluster-autoscaler did not request, because cluster-autoscaler scales no pool until the size that it expects is reported.
 */
export function withdrawWakes(seen: Omit<PoolState, "orders">, count: number, ports: Scaling): Edit {
  return (orders) => {
    const statusOf = statusesIn({ ...seen, orders }, ports);
    const rank = (member: Member) => (statusOf(member)?.failure !== undefined ? 2 : member.node ? 0 : 1);
    const waking = seen.pool.members.filter((one) => statusOf(one)?.state === "creating");
    for (const member of waking.toSorted((a, b) => rank(a) - rank(b)).slice(-count)) withdraw(member, orders, seen.fleet.now);
  };
}

/**
 * Requests that the machines of these Nodes sleep, or withdraws their wakes. Refuses a machine that has left its group during the drain.
 */
export function removeNodes(seen: Omit<PoolState, "orders">, nodes: readonly NodeName[], ports: Scaling): Edit {
  const { fleet, pool } = seen;
  const members = membersNamed(nodes, pool, ports.inventory.site);
  return (orders) => {
    const statusOf = statusesIn({ ...seen, orders }, ports);
    for (const member of members) {
      const status = statusOf(member);
      if (status?.state === "creating" && (status.failure !== undefined || !member.node)) withdraw(member, orders, fleet.now);
    }
    const leaving = members.filter((one) => !isGone(one, orders.get(one.name)));
    for (const member of leaving) {
      const why = whyLeftOut(member, seen, ports);
      if (why !== undefined) throw staysAwake(member.name, why, `lightsout why ${member.name}`);
      orders.set(member.name, { to: "sleep", at: fleet.now });
    }
    const left = pool.members.filter((one) => isInService(one) && orders.get(one.name)?.to !== "sleep").length;
    if (leaving.length > 0 && left < pool.minimum)
      throw new RefusedError(`pool ${pool.name} keeps ${pool.minimum} awake, and ${left} would be left`);
  };
}

function membersNamed(nodes: readonly NodeName[], pool: Pool, site: string): Member[] {
  const byId = new Map(pool.members.map((member) => [providerIdOf(member, site), member]));
  return nodes.map(({ name, providerId }) => {
    const member = byId.get(providerId);
    if (member && (name === member.machine.node || name === providerId)) return member;
    throw new RefusedError(
      `the Node ${JSON.stringify(name)} with the provider id ${JSON.stringify(providerId)} is not in pool ${pool.name}`,
    );
  });
}

/** Whether an earlier call has removed the machine from its group. */
const isGone = (member: Member, order: Order | undefined): boolean =>
  order ? order.to === "sleep" || order.withdrawn === true : member.state === "asleep" && isInGroup(member);

/** For a wake that cluster-autoscaler did not request, the stored request is never sent. It only keeps the machine out of its group. */
function withdraw({ name }: Member, orders: Map<string, Order>, now: number): void {
  orders.set(name, { to: "wake", at: now, ...orders.get(name), withdrawn: true });
}
