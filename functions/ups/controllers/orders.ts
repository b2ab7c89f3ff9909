import {
  backoffMs,
  builtinTypeOf,
  defineTimers,
  type EventDefinition,
  minuteMs,
  outcomeOfRun,
  type RunStatus,
  type RunSummary,
  runIdOf,
  runOfSource,
  stableId,
  type Worker,
} from "#events";

/** The run that was last requested for a machine. */
export interface Order {
  readonly run: string;
  /** Identifies the need for the run. A request for another cause does not count. */
  readonly cause: string;
  readonly attempt: number;
  /** Monotonic time at which the run was requested, last seen frozen, or seen to end. */
  readonly at: number;
  /** Absent until a Lightsout instance has begun the run. */
  readonly summary?: RunSummary | undefined;
}

/** Whether the requested run has ended, in any way. */
export const hasEnded = ({ summary }: Order): boolean => summary?.status === "finished";
/** Whether the requested run has ended with this status. */
export const endedAs = ({ summary }: Order, status: RunStatus): boolean =>
  summary !== undefined && outcomeOfRun(summary)?.status === status;
/** Whether a freeze or the STOP file blocks the requested run. */
export const isFrozen = ({ summary }: Pick<Order, "summary">): boolean => summary?.status === "waiting" && summary.guard === "freeze";

/** Why a request makes no progress: a guard blocks its run, or the run has ended without success. */
export function obstacle(order: Order): string | undefined {
  const { guard, reason, status } = order.summary ?? {};
  return (hasEnded(order) ? !endedAs(order, "ok") : status === "waiting" && guard !== undefined) ? reason : undefined;
}

/** A machine that has not been powered off or on as the state of its UPS requires, and why. */
export interface Stuck {
  readonly machine: string;
  readonly why: string;
}

/** The machine with the reason, if its requested run is blocked, has failed or is late. */
export function stuckOf(machine: string, order: Order, isLate: boolean): Stuck[] {
  const why = obstacle(order) ?? (isLate ? (order.summary?.reason ?? "its run has not started") : undefined);
  return why === undefined ? [] : [{ machine, why }];
}

/** The requests by function and machine. */
const orderTimers = defineTimers((): Record<string, Map<string, Order>> => ({}));

/**
 * Requests runs of one function, and tracks them. The requests are kept only in memory: another Lightsout instance finds the unfinished
 * runs in the store, and a second run on a machine finds nothing left to do.
 */
export function createOrders<Data extends { machine: string }>(
  { runs, runtime }: Worker,
  name: string,
  event: EventDefinition<string, Data>,
) {
  const { bus, clock, picture, site } = runtime;
  const source = `lightsout/${site}/ups`;
  const current = (): Map<string, Order> => {
    const all = orderTimers(runtime);
    all[name] ??= new Map();
    return all[name];
  };
  return {
    of: (machine: string) => current().get(machine),
    /** Updates the state of the runs. `causes` has every machine that needs a run now; the requests for other machines are dropped. */
    async update(causes: ReadonlyMap<string, string>): Promise<void> {
      const orders = current();
      for (const [machine, { cause }] of orders) if (causes.get(machine) !== cause) orders.delete(machine);
      if (causes.size === 0) return;
      const open = await picture.records<RunSummary>("runs");
      for (const { value } of open.values()) {
        const isOurs =
          value.function === name && builtinTypeOf(value.event) === event.type && runOfSource(site, value.event.source) === undefined;
        const cause = isOurs && !orders.has(value.key) ? causes.get(value.key) : undefined;
        if (cause !== undefined) orders.set(value.key, { run: value.run, cause, attempt: 0, at: clock.mono() });
      }
      for (const [machine, order] of orders) {
        if (hasEnded(order)) continue;
        const next = { ...order, summary: open.get(order.run)?.value ?? (await runs.get(order.run, machine)) };
        orders.set(machine, hasEnded(next) || isFrozen(next) ? { ...next, at: clock.mono() } : next);
      }
    },
    /** Whether the run ended long enough ago for another attempt. The pause doubles from 30 seconds to 16 minutes. */
    mayRepeat: (order: Order | undefined): boolean =>
      order !== undefined && hasEnded(order) && clock.mono() - order.at >= backoffMs(30_000, order.attempt, 16 * minuteMs),
    async give(data: Data, cause: string): Promise<void> {
      const id = stableId(name, data.machine, runtime.worker(), clock.mono());
      await bus.publish(event, data, { id, source });
      const orders = current();
      const attempt = (orders.get(data.machine)?.attempt ?? -1) + 1;
      orders.set(data.machine, { run: runIdOf(site, name, source, id), cause, attempt, at: clock.mono() });
    },
  };
}
