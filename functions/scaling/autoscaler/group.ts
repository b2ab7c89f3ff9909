import type { Group, Instance } from "#adapters/autoscaler/port.ts";
import { humanDuration, milliseconds, minuteMs } from "#events";
import type { Ports } from "../../shared/define/define.ts";
import { type Fleet, isAwake, isWake, type Member, neverSleeps, type Pool, waitsForPerson, whyNotWoken } from "../../shared/fleet/fleet.ts";
import { bootTimeout } from "../../shared/probes/lost.ts";
import { idleMs, type StorageNodes, whyItStays } from "../planner/down.ts";
import { asHost, asSleeper, cheapestFirst, wattsBudgetOf } from "../planner/up.ts";
import { place } from "../rules/placement.ts";

/** A wake or a sleep that cluster-autoscaler has requested. It is kept until the fleet picture shows its result. */
export type Order = {
  readonly to: "wake" | "sleep";
  /** Milliseconds since the epoch. The id of the request's event is derived from this time. */
  readonly at: number;
  /** Why the wake has failed. The request is then kept until cluster-autoscaler deletes the instance. */
  readonly failed?: string;
  /** cluster-autoscaler no longer wants the wake. */
  readonly withdrawn?: true;
};

/** A pool of the fleet, with cluster-autoscaler's requests by machine. */
export interface PoolState {
  readonly fleet: Fleet;
  readonly pool: Pool;
  readonly orders: ReadonlyMap<string, Order>;
  readonly storage: StorageNodes;
}

type Planning = Pick<Ports, "capacity" | "inventory" | "policy" | "scheduling">;
type Status = Omit<Instance, "id">;

/** The default of cluster-autoscaler's `--max-node-provision-time`. */
const usualProvisionMs = 15 * minuteMs;

/** The pools that cluster-autoscaler scales. */
export const poolsOf = ({ pools }: Fleet): Pool[] => [...pools.values()].filter(({ scale }) => scale.by === "autoscaler");

/** Whether the machine can ever be an instance of its group. */
export const isInGroup = ({ machine, scale }: Member): boolean => neverSleeps(machine, scale) === undefined;

/** The provider id that the machine's Node has, or will get. */
export const providerIdOf = ({ learned, name, node }: Member, site: string): string =>
  node?.template.providerId ?? learned.template?.providerId ?? `lightsout://${site}/${name}`;

/**
 * Why cluster-autoscaler may not put an awake machine to sleep. Such a machine is left out of its node group, because cluster-autoscaler
 * drains a Node before it asks to delete the Node, and retries a refusal in every loop.
 */
export function whyLeftOut(member: Member, { fleet, storage }: Omit<PoolState, "orders">, { capacity }: Planning): string | undefined {
  const { entry, hasIncident, node, observed, run, state } = member;
  // A wake's run continues for a moment after its machine is in service. The size of the group must not dip meanwhile.
  const settled = state === "serving" && isWake(run) ? { ...member, run: undefined } : member;
  const reasons = [
    whyItStays(settled, fleet.now, storage, capacity.needsDrills),
    observed && "trust is observe",
    hasIncident && "it has an open incident",
    entry.want === "off" && "it is meant to be off",
    !node?.ready && "its Node is not Ready",
    node?.cordoned && !node.isScalingDown && "its Node is cordoned",
  ];
  return reasons.find((reason) => typeof reason === "string");
}

/**
 * Returns a function that gives the status of a machine for cluster-autoscaler; `undefined` if the machine is not an instance of the group.
 */
export function statusesIn(poolState: PoolState, ports: Planning): (member: Member) => Status | undefined {
  const { fleet, orders, pool } = poolState;
  // cluster-autoscaler waits no longer than this. The instance must then report a failure, or cluster-autoscaler concludes that the size of
  // the group is wrong.
  const overdueMs = Math.max(usualProvisionMs, provisionMsOf(pool, ports));
  const isOverdue = (since: number) => fleet.now - since >= overdueMs;
  const failureOf = ({ run }: Member, { at, failed }: Order): string | undefined => {
    if (failed !== undefined) return failed;
    if (waitsForPerson(run)) return `waiting for an operator: ${run?.reason}`;
    return isOverdue(at) ? `it is not in service ${humanDuration(overdueMs)} after its wake was requested` : undefined;
  };
  return (member) => {
    const { name, node, run, state } = member;
    const order = orders.get(name);
    if (!isInGroup(member) || order?.withdrawn) return undefined;
    if (order?.to === "sleep") return node && { state: "deleting" };
    if (order && state !== "serving") return { state: "creating", failure: failureOf(member, order) };
    // A wake that cluster-autoscaler did not request also adds room for pending pods.
    if (state === "waking") return run && isOverdue(Date.parse(run.startedAt)) ? undefined : { state: "creating" };
    return node?.template.providerId !== undefined && whyLeftOut(member, poolState, ports) === undefined ? { state: "running" } : undefined;
  };
}

const longest = ({ members }: Pool, ms: (member: Member) => number): number =>
  members.filter(isInGroup).reduce((most, member) => Math.max(most, ms(member)), 0);

function provisionMsOf(pool: Pool, ports: Planning): number {
  const bootMs = longest(pool, (one) => Math.max(2 * one.bootMs, milliseconds(bootTimeout(one.name, ports))));
  return bootMs + pool.members.filter(isInGroup).length * milliseconds(ports.policy.coldStart.stagger);
}

/** The sleeping machines that can be woken together, the cheapest first. With `forPods`, machines that fit pending pods come first. */
export function wakeable(poolState: PoolState, ports: Planning, forPods: boolean): Member[] {
  const { fleet, orders, pool } = poolState;
  const { policy, scheduling } = ports;
  const free = pool.members.filter(
    (one) => one.state === "asleep" && isInGroup(one) && !one.run && !orders.has(one.name) && whyNotWoken(one, fleet.now) === undefined,
  );
  if (free.length === 0) return [];
  const statusOf = statusesIn(poolState, ports);
  const coming = pool.members.filter((one) => {
    const status = statusOf(one);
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
  const statusOf = statusesIn(poolState, ports);
  const instances = pool.members.flatMap((member) => {
    const status = statusOf(member);
    return status ? { id: providerIdOf(member, ports.inventory.site), ...status } : [];
  });
  const target = instances.filter(({ state }) => state !== "deleting").length;
  const creating = instances.filter(({ state }) => state === "creating").length;
  const max = target + wakeable(poolState, ports, false).length;
  // The awake machines outside the group count towards the minimum. A waking machine outside it is overdue or withdrawn, so it does not.
  const outside = pool.members.filter(
    (one) => isAwake(one) && one.state !== "waking" && orders.get(one.name)?.to !== "sleep" && !statusOf(one),
  );
  const needed = pool.minimum - outside.length;
  // cluster-autoscaler drains as many Nodes as `target` exceeds `min`. A machine that is still waking must not replace a machine in
  // service, so it raises `min`.
  const min = needed > 0 ? Math.max(needed, Math.min(target, needed + creating)) : 0;
  const templates = pool.members.filter(isInGroup).flatMap(({ learned }) => learned.template ?? []);
  return {
    ...{ id: pool.name, target, max, instances, templates },
    min: Math.min(max, min),
    unneededMs: longest(pool, idleMs),
    provisionMs: provisionMsOf(pool, ports),
    next: () => wakeable(poolState, ports, true)[0]?.learned.template ?? templates[0],
  };
}
