import {
  createRecords,
  type Entry,
  encodeToken,
  forEachConcurrently,
  isSameJson,
  journalSubject,
  type RuntimeContext,
  runCancelRequested,
  runIdOf,
  sleepRequested,
  stableId,
  wakeRequested,
} from "#events";
import type { Ports } from "../../shared/define/define.ts";
import { type Fleet, type Member, waitsForPerson } from "../../shared/fleet/fleet.ts";
import { createScaleRecords } from "../../shared/records/scaling.ts";
import { isInGroup, type Order, poolsOf, providerIdOf } from "./group.ts";

/** Sends an event as an operator. */
export type Submit = (event: { type: string; data: unknown; source: string; id: string }) => Promise<unknown>;

/** Longer than cluster-autoscaler's backoff for a group after a failure, so that its next attempt gets another machine. */
const backoffMs = 3_600_000;
/** A request is given up if its run has not begun after this long. */
const beginsMs = 10 * 60_000;

/**
 * Stores cluster-autoscaler's requests. Each pool has one record, so that a call is stored atomically, and two calls cannot choose the same
 * machine.
 */
export function createOrders({ store }: Pick<RuntimeContext, "store">) {
  const records = createRecords<Record<string, Order>>(store.kv, "capacity");
  const keyOf = (pool: string) => `autoscaler.${encodeToken(pool)}`;
  return {
    of: async (pool: string) => new Map(Object.entries((await records.get(keyOf(pool)))?.value ?? {})),
    /** `edit` changes the map, or throws. It is called again after a write conflict. */
    async change(pool: string, edit: (orders: Map<string, Order>) => void): Promise<void> {
      await records.change(keyOf(pool), (now = {}) => {
        const orders = new Map(Object.entries(now));
        edit(orders);
        const next = Object.fromEntries(orders);
        return isSameJson(now, next) ? undefined : next;
      });
    },
  };
}

/**
 * Returns a function that does the work after cluster-autoscaler's calls: it sends the events of stored requests, removes finished
 * requests, and gives Nodes their provider ids. Any Lightsout instance may repeat any of this. The function returns the errors that
 * occurred.
 */
export function createOrderKeeper(
  runtime: RuntimeContext,
  { capacity, scheduling }: Pick<Ports, "capacity" | "scheduling">,
  submit: Submit,
) {
  const { site } = runtime;
  const stored = createOrders(runtime);
  const advance = createAdvance(runtime, scheduling, submit);
  return async (signal: AbortSignal): Promise<unknown[]> => {
    const fleet = await capacity.fleet();
    const errors: unknown[] = [];
    const each = <Item>(items: readonly Item[], work: (item: Item) => Promise<void>) =>
      forEachConcurrently(items, 16, async (item) => {
        if (!signal.aborted) await work(item).catch((error: unknown) => errors.push(error));
      });
    for (const pool of fleet.load ? poolsOf(fleet) : []) {
      const before = await stored.of(pool.name);
      const changed = new Map<string, Order | undefined>();
      await each([...before], async ([machine, order]) => {
        const member = fleet.members.get(machine);
        const next = member && (await advance(order, member, fleet, signal));
        if (next !== order) changed.set(machine, next);
      });
      const write = (orders: Map<string, Order>) => {
        for (const [machine, next] of changed) {
          if (!isSameJson(orders.get(machine), before.get(machine))) continue;
          if (next) orders.set(machine, next);
          else orders.delete(machine);
        }
      };
      if (changed.size > 0) await stored.change(pool.name, write);
      await each(pool.members.filter(needsId), (member) => scheduling.setProviderId(member.name, providerIdOf(member, site), signal));
    }
    return errors;
  };
}

/** Returns a function that advances one request. That function returns the updated request, or `undefined` if the request is finished. */
function createAdvance(
  { ledger, site, store }: Pick<RuntimeContext, "ledger" | "site" | "store">,
  scheduling: Ports["scheduling"],
  submit: Submit,
) {
  const source = `lightsout/${site}/autoscaler`;
  return async (order: Order, member: Member, { now, open }: Fleet, signal: AbortSignal): Promise<Order | undefined> => {
    const { entry, name: machine, state } = member;
    const { at, failed, to, withdrawn } = order;
    if (failed !== undefined) return entry.asleep && state !== "waking" && !withdrawn ? order : undefined;
    const id = stableId(machine, to, at);
    const run = runIdOf(site, to, source, id);
    if (open.has(run)) {
      if (!withdrawn) return order;
      // The run is not cancelled, so that its approval request stays open for an operator.
      if (waitsForPerson(member.run)) return undefined;
      // A wake restores the Node before it powers anything on. After that it is not cancelled, so that no machine is left half woken.
      if (member.node) return order;
      await submit({ type: runCancelRequested.type, data: { run, reason: "it is no longer needed" }, source, id: stableId(id, "cancel") });
      return order;
    }
    const last = (await store.log.last("journal", journalSubject(to, run)))?.data as Entry | undefined;
    if (!last && Math.abs(now - at) < beginsMs) {
      // Remove cluster-autoscaler's cordon, because the sleep must set its own, which the next wake removes. Until then,
      // cluster-autoscaler's taint keeps pods away.
      if (to === "sleep") await scheduling.undoAutoscaler(machine, "cordon", signal);
      const [{ type }, reason] = to === "wake" ? [wakeRequested, "its pool needs another machine"] : [sleepRequested, "it was not needed"];
      if (!withdrawn) await submit({ type, data: { machine, reason }, source, id });
      return order;
    }
    if ((last && last.is !== "finished") || !isSameJson(await ledger.of(machine), entry)) return order;
    // cluster-autoscaler assumes that the Node is deleted, and would never remove its taint.
    if (to === "sleep") await scheduling.undoAutoscaler(machine, "cordon and taint", signal);
    if (to === "sleep" || withdrawn || !entry.asleep || last?.status === "ok") return undefined;
    const why = last ? `its last wake ended with status ${last.status}: ${last.reason}` : "its last wake has not started";
    const until = now + backoffMs;
    await createScaleRecords(store).learn(machine, ({ backoff }) =>
      (backoff?.until ?? 0) > until ? {} : { backoff: { of: "wake", until, why } },
    );
    return { ...order, failed: why.slice(0, 200) };
  };
}

const needsId = (member: Member): boolean =>
  member.node !== undefined && member.node.template.providerId === undefined && isInGroup(member) && !member.observed && !member.restricted;
