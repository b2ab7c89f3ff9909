import type { Group, Instance } from "#adapters/autoscaler/port.ts";
import { milliseconds } from "#events";
import type { Ports } from "../define.ts";
import { type Fleet, isSleep, type Member, neverSleeps, type Pool, waitsForPerson, whyNotWoken } from "../fleet/fleet.ts";
import { bootTimeout } from "../probes/lost.ts";
import { idleMs } from "../scaling/down.ts";
import { place } from "../scaling/rules/placement.ts";
import { asHost, asSleeper, cheapestFirst, wattsBudgetOf } from "../scaling/up.ts";

/** A wake or a sleep that cluster-autoscaler has asked for. It is kept until the picture shows its result. */
export type Order = {
  readonly to: "wake" | "sleep";
  /** Milliseconds since the epoch. The id of its event follows from it. */
  readonly at: number;
  /** Why the wake has failed. The order is then kept until cluster-autoscaler deletes the instance. */
  readonly failed?: string;
  /** cluster-autoscaler no longer wants the wake. */
  readonly withdrawn?: true;
};

/** A pool of the fleet, with its orders by machine. */
export interface PoolState {
  readonly fleet: Fleet;
  readonly pool: Pool;
  readonly orders: ReadonlyMap<string, Order>;
}

type Planning = Pick<Ports, "inventory" | "policy" | "scheduling">;

/** The pools that cluster-autoscaler scales. */
export const poolsOf = ({ pools }: Fleet): Pool[] => [...pools.values()].filter(({ scale }) => scale.by === "autoscaler");

/** cluster-autoscaler drains a Node before it asks to delete it, so it is not told of machines that never sleep. */
export const isInGroup = ({ machine, scale }: Member): boolean => neverSleeps(machine, scale) === undefined;

/** The provider id that the machine's Node has, or will get. */
export const providerIdOf = ({ learned, name, node }: Member, site: string): string =>
  node?.template.providerId ?? learned.template?.providerId ?? `lightsout://${site}/${name}`;

/** What cluster-autoscaler is told of a machine; `undefined` if it does not count as an instance. */
export function statusOf(member: Member, order: Order | undefined): Omit<Instance, "id"> | undefined {
  const { entry, node, run, state } = member;
  if (!isInGroup(member) || order?.withdrawn) return undefined;
  if (order?.to === "wake") {
    if (state === "serving") return { state: "running" };
    return { state: "creating", failure: order.failed ?? (waitsForPerson(run) ? `waiting for an operator: ${run?.reason}` : undefined) };
  }
  if (order || isSleep(run)) return node && { state: "deleting" };
  if (state === "waking") return { state: "creating" };
  return !entry.asleep && node?.template.providerId !== undefined ? { state: "running" } : undefined;
}

/** The sleepers that can be woken together, the cheapest first. With `forPods`, those that pending pods fit come before them. */
export function wakeable({ fleet, orders, pool }: PoolState, { policy, scheduling }: Planning, forPods: boolean): Member[] {
  const free = pool.members.filter(
    (one) => one.state === "asleep" && isInGroup(one) && !one.run && !orders.has(one.name) && whyNotWoken(one, fleet.now) === undefined,
  );
  if (free.length === 0) return [];
  const coming = pool.members.filter((one) => {
    const status = statusOf(one, orders.get(one.name));
    return status?.state === "creating" && status.failure === undefined;
  });
  const pods = (forPods && fleet.load?.pending) || [];
  const hosts = { serving: [], coming: coming.flatMap(asHost), sleepers: free.flatMap(asSleeper), nodes: fleet.load?.nodes };
  const fitting = place({ pods, ...hosts, selects: scheduling.selects }).wakes.flatMap(({ machine }) => fleet.members.get(machine) ?? []);
  const admit = wattsBudgetOf([...fleet.members.values()], policy);
  for (const { name, state } of coming) if (state === "asleep") admit(name);
  return [...new Set([...fitting, ...cheapestFirst(free)])].filter(({ name }) => admit(name) === undefined);
}

/** A pool as cluster-autoscaler sees it. */
export function groupOf(poolState: PoolState, ports: Planning): Group {
  const { orders, pool } = poolState;
  const members = pool.members.filter(isInGroup);
  const instances = members.flatMap((member) => {
    const status = statusOf(member, orders.get(member.name));
    return status ? { id: providerIdOf(member, ports.inventory.site), ...status } : [];
  });
  const target = instances.filter(({ state }) => state !== "deleting").length;
  const max = target + wakeable(poolState, ports, false).length;
  const outside = pool.members.filter((one) => one.state === "serving" && !statusOf(one, orders.get(one.name))).length;
  const templates = members.flatMap(({ learned }) => learned.template ?? []);
  const longest = (ms: (member: Member) => number) => members.reduce((most, member) => Math.max(most, ms(member)), 0);
  const bootMs = longest((one) => Math.max(2 * one.bootMs, milliseconds(bootTimeout(one.name, ports))));
  return {
    ...{ id: pool.name, target, max, instances, templates },
    min: Math.min(max, Math.max(0, pool.minimum - outside)),
    unneededMs: longest(idleMs),
    provisionMs: bootMs + members.length * milliseconds(ports.policy.coldStart.stagger),
    next: () => wakeable(poolState, ports, true)[0]?.learned.template ?? templates[0],
  };
}
