import type { GroupsView, NodeGroups, NodeName } from "#adapters/autoscaler/port.ts";
import { createControl, explain, listed, RefusedError, type RuntimeContext, type Stop } from "#events";
import type { Ports } from "../define.ts";
import { staysAwake } from "../fragments/falling-asleep.ts";
import { cached } from "../guards/cached.ts";
import { whyLapsed } from "../guards/drill.ts";
import { type Member, neverSleeps, type Pool, whyNotWoken } from "../scaling/fleet.ts";
import { unseen } from "../scaling/planner.ts";
import { groupOf, isInGroup, type Order, poolsOf, providerIdOf, statusOf, wakeable } from "./group.ts";
import { createOrderKeeper, createOrders, type Submit } from "./orders.ts";

type Scaling = Pick<Ports, "capacity" | "history" | "inventory" | "policy" | "scheduling" | "storage">;

/** How long the calls of one loop share a view. */
const sharedMs = 5000;
/** How often orders are looked at. */
const roundMs = 10_000;
/** How long a call waits for the first list of pods and Nodes after a start or a reload. */
const listMs = 3000;
/** Keeps the record of a pool's orders small. cluster-autoscaler asks for 1,000 at most by default. */
const mostOrders = 2000;

/** Lets cluster-autoscaler scale its pools. A call only stores orders; their events are sent after it. Needs the scaler's watch. */
export function startNodeGroups(runtime: RuntimeContext, ports: Scaling, submit: Submit): NodeGroups & { readonly close: Stop } {
  const { clock, log, site } = runtime;
  const stored = createOrders(runtime);
  const control = createControl(clock);
  const names = [...ports.policy.scale].flatMap(([name, { by }]) => (by === "autoscaler" ? name : []));

  const fleetWithLoad = async () => {
    for (const end = clock.mono() + listMs; !ports.scheduling.seen() && clock.mono() < end; ) await clock.sleep(100);
    const fleet = await ports.capacity.fleet();
    if (!fleet.load) throw unseen();
    return fleet;
  };
  const readPool = async (name: string) => {
    const fleet = await fleetWithLoad();
    const pool = poolsOf(fleet).find((one) => one.name === name);
    if (!pool) throw new RefusedError(`cluster-autoscaler scales no pool ${JSON.stringify(name)}`);
    return { fleet, pool };
  };
  const readView = async (): Promise<GroupsView> => {
    // Orders first: one that ends meanwhile has its result in the fleet.
    const orders = new Map(await Promise.all(names.map(async (name) => [name, await stored.of(name)] as const)));
    const fleet = await fleetWithLoad();
    const groups = poolsOf(fleet).map((pool) => groupOf({ fleet, pool, orders: orders.get(pool.name) ?? new Map() }, ports));
    const byInstance = new Map(groups.flatMap((group) => group.instances.map(({ id }) => [id, group])));
    return { groups: new Map(groups.map((group) => [group.id, group])), groupOf: ({ providerId }) => byInstance.get(providerId) };
  };
  let view = cached(clock, readView, sharedMs);
  const refresh = () => {
    view = cached(clock, readView, sharedMs);
  };
  /** The fleet shows no incidents, and only the runs that switch power. */
  const whyBusy = async (machine: string) => {
    const [loss, holder] = await Promise.all([ports.history.loss(machine), runtime.claims.holder(machine)]);
    return loss ? "it has an open incident" : holder && `${holder.function} (run ${holder.run}) works on it`;
  };
  const change = async (pool: Pool, signal: AbortSignal, edit: (orders: Map<string, Order>) => void) => {
    try {
      await stored.change(pool.name, (orders) => {
        // After its deadline, cluster-autoscaler takes the call for failed.
        signal.throwIfAborted();
        edit(orders);
      });
    } finally {
      refresh();
      control.wake();
    }
  };

  const keepOrders = createOrderKeeper(runtime, ports, submit);
  const keeping = (async () => {
    for (let logged: string | undefined; !control.ended; await control.wait(roundMs)) {
      const [trouble] = (await keepOrders(control.signal).catch((error: unknown) => [error])).map((error) => explain(error));
      if (trouble && trouble !== logged && !control.ended) log.note("warn", `work for cluster-autoscaler is tried again: ${trouble}`);
      logged = trouble;
    }
  })();

  return {
    refresh,
    view: () => view(),
    async increase(name, count, signal) {
      const { fleet, pool } = await readPool(name);
      await change(pool, signal, (orders) => {
        if (orders.size + count > mostOrders) throw new RefusedError(`at most ${mostOrders} machines of pool ${name} wake at a time`);
        const free = new Set(wakeable({ fleet, pool, orders }, ports, true).slice(0, count));
        if (free.size < count) {
          const held = pool.members
            .filter((one) => one.state === "asleep" && !one.run && !free.has(one) && !orders.has(one.name))
            .map((one) => `${one.name} (${whyNotWoken(one, fleet.now) ?? "a limit of watts"})`);
          const why = held.length > 0 ? `not ${listed(held)}` : "no other one sleeps";
          throw new RefusedError(`only ${free.size} of ${count} machines of pool ${name} can be woken: ${why}`);
        }
        for (const member of free) orders.set(member.name, { to: "wake", at: fleet.now });
      });
    },
    async decrease(name, count, signal) {
      const { pool } = await readPool(name);
      await change(pool, signal, (orders) => {
        const unmet = pool.members.filter((one) => isUnmet(one, orders.get(one.name)));
        if (unmet.length < count) throw new RefusedError(`only ${unmet.length} of ${count} wakes in pool ${name} can be taken back`);
        const works = (one: Member) => Number(statusOf(one, orders.get(one.name))?.failure === undefined);
        for (const member of unmet.toSorted((a, b) => works(b) - works(a)).slice(-count)) withdraw(member, orders);
      });
    },
    async remove(name, nodes, signal) {
      const { fleet, pool } = await readPool(name);
      const members = membersNamed(nodes, pool, site);
      const awake = members.filter(({ entry }) => !entry.asleep);
      const storage = awake.length > 0 ? await ports.storage.nodes(signal) : undefined;
      const busy = new Map(await Promise.all(awake.map(async (one) => [one, await whyBusy(one.name)] as const)));
      const demandMaySleep = (member: Member) => {
        const why = busy.get(member) ?? storage?.get(member.machine.node) ?? whyItStays(member, fleet.now, ports);
        if (why !== undefined) throw staysAwake(member.name, why, `lightsout why ${member.name}`);
      };
      await change(pool, signal, (orders) => {
        for (const member of members) if (isUnmet(member, orders.get(member.name))) withdraw(member, orders);
        const leaving = members.filter((one) => !isGone(one, orders.get(one.name)));
        leaving.forEach(demandMaySleep);
        for (const member of leaving) orders.set(member.name, { to: "sleep", at: fleet.now });
        const left = pool.members.filter((one) => one.state === "serving" && orders.get(one.name)?.to !== "sleep").length;
        if (leaving.length > 0 && left < pool.minimum)
          throw new RefusedError(`pool ${name} keeps ${pool.minimum} awake, and ${left} would be left`);
      });
    },
    async close() {
      control.end({ kind: "stopped" });
      control.abort.abort();
      await keeping;
    },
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

/** What the picture has against a sleep. The run checks again. */
function whyItStays(member: Member, now: number, { capacity }: Scaling): string | undefined {
  const { drill, learned, machine, node, observed, power, restricted, run, scale } = member;
  const reasons = [
    neverSleeps(machine, scale),
    restricted,
    observed && "trust is observe",
    run && `${run.function} (run ${run.run}) works on it`,
    capacity.needsDrills && whyLapsed(machine, drill, power?.bmc?.identity),
    !node?.ready && "its Node is not Ready",
    power?.silent && "its BMC does not answer, so nothing could wake it",
    learned.keptAwake && learned.keptAwake.until > now && learned.keptAwake.why,
  ];
  return reasons.find((reason) => typeof reason === "string");
}
