import type { NodeName } from "#adapters/autoscaler/port.ts";
import { bmcFailureText, listed, RefusedError, type RuntimeContext } from "#events";
import type { Ports } from "../define.ts";
import { type Member, neverSleeps, type Pool, staysAwake, whyNotWoken } from "../fleet/fleet.ts";
import { whyLapsed } from "../rules/drill.ts";
import { isInGroup, type Order, type PoolState, providerIdOf, statusOf, wakeable } from "./group.ts";

/** The ports that the calls of cluster-autoscaler use. */
export type Scaling = Pick<Ports, "capacity" | "history" | "inventory" | "policy" | "scheduling" | "storage">;

/** Changes the orders of a pool, or throws `RefusedError`. It is called again if another writer was first. */
export type Edit = (orders: Map<string, Order>) => void;

/** Keeps the record of a pool's orders small. cluster-autoscaler asks for 1,000 at most by default. */
const maxOrders = 2000;

/** Orders `count` more sleepers to wake. */
export function addWakes({ fleet, pool }: Omit<PoolState, "orders">, count: number, ports: Scaling): Edit {
  return (orders) => {
    if (orders.size + count > maxOrders) throw new RefusedError(`at most ${maxOrders} machines of pool ${pool.name} wake at a time`);
    const free = new Set(wakeable({ fleet, pool, orders }, ports, true).slice(0, count));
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

/** Takes back `count` wakes, first those that have failed. */
export function withdrawWakes(pool: Pool, count: number): Edit {
  return (orders) => {
    const unmet = pool.members.filter((one) => isUnmet(one, orders.get(one.name)));
    if (unmet.length < count) throw new RefusedError(`only ${unmet.length} of ${count} wakes in pool ${pool.name} can be cancelled`);
    const works = (one: Member) => Number(statusOf(one, orders.get(one.name))?.failure === undefined);
    for (const member of unmet.toSorted((a, b) => works(b) - works(a)).slice(-count)) withdraw(member, orders);
  };
}

/** Orders the machines of these Nodes to sleep, or takes back their wakes. It first reads what could keep them awake. */
export async function removeNodes(
  { fleet, pool }: Omit<PoolState, "orders">,
  nodes: readonly NodeName[],
  { ports, runtime }: { readonly runtime: Pick<RuntimeContext, "claims" | "site">; readonly ports: Scaling },
  signal: AbortSignal,
): Promise<Edit> {
  const members = membersNamed(nodes, pool, runtime.site);
  const awake = members.filter(({ entry }) => !entry.asleep);
  const storage = awake.length > 0 ? await ports.storage.nodes(signal) : undefined;
  const busy = new Map(await Promise.all(awake.map(async (one) => [one, await whyBusy(one.name, runtime, ports)] as const)));
  const requireMaySleep = (member: Member) => {
    const why = busy.get(member) ?? storage?.get(member.machine.node) ?? whyItStays(member, fleet.now, ports);
    if (why !== undefined) throw staysAwake(member.name, why, `lightsout why ${member.name}`);
  };
  return (orders) => {
    for (const member of members) if (isUnmet(member, orders.get(member.name))) withdraw(member, orders);
    const leaving = members.filter((one) => !isGone(one, orders.get(one.name)));
    leaving.forEach(requireMaySleep);
    for (const member of leaving) orders.set(member.name, { to: "sleep", at: fleet.now });
    const left = pool.members.filter((one) => one.state === "serving" && orders.get(one.name)?.to !== "sleep").length;
    if (leaving.length > 0 && left < pool.minimum)
      throw new RefusedError(`pool ${pool.name} keeps ${pool.minimum} awake, and ${left} would be left`);
  };
}

/** Asks the store, because the fleet shows no incidents, and only the runs that switch power. */
async function whyBusy(machine: string, { claims }: Pick<RuntimeContext, "claims">, { history }: Scaling): Promise<string | undefined> {
  const [loss, holder] = await Promise.all([history.loss(machine), claims.holder(machine)]);
  return loss ? "it has an open incident" : holder && `${holder.function} (run ${holder.run}) is in progress`;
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

/** Whether a wake can be taken back without a change to the machine. A wake restores the Node before it switches anything. */
function isUnmet(member: Member, order: Order | undefined): boolean {
  const status = order && statusOf(member, order);
  return status?.state === "creating" && (status.failure !== undefined || !member.node);
}

/** Whether an earlier call has removed the machine from its group. */
const isGone = (member: Member, order: Order | undefined): boolean =>
  order ? order.to === "sleep" || order.withdrawn === true : member.state === "asleep" && isInGroup(member);

function withdraw({ name }: Member, orders: Map<string, Order>): void {
  const order = orders.get(name);
  if (order) orders.set(name, { ...order, withdrawn: true });
}

/** Why the machine must stay awake, according to the fleet picture. The run checks again. */
function whyItStays(member: Member, now: number, { capacity }: Scaling): string | undefined {
  const { drill, learned, machine, node, observed, power, restricted, run, scale } = member;
  const reasons = [
    neverSleeps(machine, scale),
    restricted,
    observed && "trust is observe",
    run && `${run.function} (run ${run.run}) is in progress`,
    capacity.needsDrills && whyLapsed(machine, drill, power?.bmc?.identity),
    !node?.ready && "its Node is not Ready",
    power?.silent && `${bmcFailureText(power.silent)}, so it could not be woken again`,
    learned.keptAwake && learned.keptAwake.until > now && learned.keptAwake.why,
  ];
  return reasons.find((reason) => typeof reason === "string");
}
