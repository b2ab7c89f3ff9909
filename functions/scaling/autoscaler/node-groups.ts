import type { GroupsView, NodeGroups } from "#adapters/autoscaler/port.ts";
import { cached, createControl, explain, minuteMs, RefusedError, type RuntimeContext, type Stop, withinOr } from "#events";
import type { Pool } from "../../shared/fleet/fleet.ts";
import { createStorageReader } from "../planner/down.ts";
import { clusterUnknownError } from "../planner/planner.ts";
import { addWakes, type Edit, removeNodes, type Scaling, withdrawWakes } from "./changes.ts";
import { groupOf, poolsOf } from "./group.ts";
import { createOrderKeeper, createOrders, type Submit } from "./orders.ts";

/** How long a view is cached, so that the calls of one cluster-autoscaler loop share it. */
const sharedMs = 5000;
/** How often stored requests are processed. */
const roundMs = 10_000;
/** How long a call waits for the storage nodes, and for the first list of pods and Nodes after a start or a reload. */
const listMs = 3000;

/**
 * Lets cluster-autoscaler scale its pools. A call only stores requests, and their events are sent afterwards. Needs the scaling
 * controller's watch of pods and Nodes.
 */
export function startNodeGroups(runtime: RuntimeContext, ports: Scaling, submit: Submit): NodeGroups & { readonly close: Stop } {
  const { clock, log } = runtime;
  const stored = createOrders(runtime);
  const control = createControl(clock);
  const { readPool, readView } = createReaders(runtime, ports);
  let view = cached(clock, readView, sharedMs);
  const refresh = () => {
    view = cached(clock, readView, sharedMs);
  };
  const change = async (pool: Pool, signal: AbortSignal, edit: Edit) => {
    try {
      await stored.change(pool.name, (orders) => {
        // After its deadline, cluster-autoscaler treats the call as failed.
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
      if (trouble && trouble !== logged && !control.ended) log.note("warn", `retrying a request from cluster-autoscaler: ${trouble}`);
      logged = trouble;
    }
  })();

  return {
    refresh,
    view: () => view(),
    async increase(name, count, signal) {
      const seen = await readPool(name);
      await change(seen.pool, signal, addWakes(seen, count, ports));
    },
    async decrease(name, count, signal) {
      // An error would end cluster-autoscaler's loop for all pools, so this needs neither the cluster nor a known pool.
      const fleet = await ports.capacity.fleet();
      const pool = poolsOf(fleet).find((one) => one.name === name);
      if (pool) await change(pool, signal, withdrawWakes({ fleet, pool, storage: new Map() }, count, ports));
    },
    async remove(name, nodes, signal) {
      const seen = await readPool(name);
      await change(seen.pool, signal, removeNodes(seen, nodes, ports));
    },
    async close() {
      control.end({ kind: "stopped" });
      control.abort.abort();
      await keeping;
    },
  };
}

/** Reads one pool, or all groups. Both throw while the pods and Nodes of the cluster are not known. */
function createReaders(runtime: Pick<RuntimeContext, "clock" | "picture" | "store">, ports: Scaling) {
  const { clock } = runtime;
  const stored = createOrders(runtime);
  const names = [...ports.policy.scale].flatMap(([name, { by }]) => (by === "autoscaler" ? name : []));
  const storageNodes = createStorageReader(ports, clock, minuteMs);

  const untilListed = async () => {
    for (const end = clock.mono() + listMs; !ports.scheduling.seen() && clock.mono() < end; ) await clock.sleep(100);
  };
  const readCluster = async () => {
    await Promise.all([untilListed(), withinOr(clock, listMs, storageNodes.refresh(), undefined)]);
    const fleet = await ports.capacity.fleet();
    if (!fleet.load) throw clusterUnknownError();
    return { fleet, storage: storageNodes.last() };
  };
  const readPool = async (name: string) => {
    const { fleet, storage } = await readCluster();
    const pool = poolsOf(fleet).find((one) => one.name === name);
    if (!pool) throw new RefusedError(`pool ${JSON.stringify(name)} is not managed by cluster-autoscaler`);
    return { fleet, pool, storage };
  };
  const readView = async (): Promise<GroupsView> => {
    // Read the orders before the fleet: if an order ends in between, the fleet shows its result.
    const orders = new Map(await Promise.all(names.map(async (name) => [name, await stored.of(name)] as const)));
    const { fleet, storage } = await readCluster();
    const groups = poolsOf(fleet).map((pool) => groupOf({ fleet, pool, storage, orders: orders.get(pool.name) ?? new Map() }, ports));
    const byInstance = new Map(groups.flatMap((group) => group.instances.map(({ id }) => [id, group])));
    // cluster-autoscaler counts a Ready Node as arrived, even if it is cordoned and lacks its GPUs, and would request another Node. But it
    // keeps waiting for as many Nodes as a group lacks. So a Node joins its group only when its wake is over.
    const instances = groups.flatMap((group) => group.instances);
    const waking = new Set(instances.filter(({ failure, state }) => state === "creating" && failure === undefined).map(({ id }) => id));
    return {
      groups: new Map(groups.map((group) => [group.id, group])),
      // cluster-autoscaler uses the provider id as the name of an instance that has no Node.
      groupOf: ({ name, providerId }) => (waking.has(providerId) && name !== providerId ? undefined : byInstance.get(providerId)),
    };
  };
  return { readPool, readView };
}
