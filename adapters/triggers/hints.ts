import { builtinEvents, builtinTypeOf, isAsleep, nodeLost, refuseReserved, scaleUpRequested, type Worker } from "#events";
import type { Inventory } from "../inventory/port.ts";
import type { Handled, ReadinessOf } from "./port.ts";

/** An event that another program suggests. The same source and id never start two runs. */
interface Hint {
  readonly type: string;
  readonly data: Readonly<Record<string, unknown>>;
  readonly source: string;
  readonly id: string;
  /** When the sender first saw it, by its own clock. This can only prevent a run. */
  readonly since?: number;
}

/** Sends a hint, unless what Lightsout knows explains it. Throws what `accept` throws. */
export type SendHint = (hint: Hint) => Promise<Handled>;

/** The result for a report that needs nothing. */
export const ignored = (why: string): Handled => ({ result: "ignored", why });

/** Hints are `external` events without an actor, whoever has delivered them. So every guard judges their runs. */
export function createHintSender(options: { worker: Worker; inventory: Inventory; readinessOf: ReadinessOf; ingress: string }): SendHint {
  const { ingress, inventory, readinessOf, worker } = options;
  const { bus, claims, clock, incidents, ledger, settings, specs } = worker.runtime;

  /** A needless recovery would not act, but it would claim its machine, and use up the waiting time of a real loss. */
  const explainLoss = async (machine: string, since = Number.POSITIVE_INFINITY): Promise<Handled | undefined> => {
    const [incident, holder] = await Promise.all([incidents.of(machine), claims.holder(machine)]);
    if (incident?.state === "open")
      return { result: "joined", why: `${machine} is already known to be unresponsive: incident ${incident.id}` };
    if (since < (incident?.closedAt ?? 0)) return ignored(`${machine} has since recovered`);
    if (holder) return ignored(`${holder.function} (run ${holder.run}) is in progress on ${machine}`);
    const ready = readinessOf(machine);
    if (ready === undefined) return ignored("no machine is treated as unresponsive while Lightsout cannot reach the cluster");
    if (ready === "missing") return ignored(`${machine} has no Node that has reported`);
    return ready === "unknown"
      ? undefined
      : ignored(`the Node of ${machine} is ${ready === "true" ? "Ready" : "unhealthy, but still responding"}`);
  };

  const explain = async ({ data: { machine }, since, type: name }: Hint): Promise<Handled | undefined> => {
    const type = builtinTypeOf(bus.known.get(name) ?? { type: name });
    if (typeof machine !== "string" || !inventory.has(machine) || type === scaleUpRequested.type) return undefined;
    // A site's event that starts no run can only end a wait, which often is about a machine that is off or held.
    const isOnlyAwaited = !builtinEvents.some((event) => event.type === type) && !specs.some(({ on }) => on.type === name);
    if (isOnlyAwaited) return undefined;
    const entry = await ledger.of(machine);
    if (isAsleep(entry)) return ignored(`${machine} is asleep`);
    if (entry.want === "off") return ignored(`${machine} is meant to be off`);
    // Guards would refuse the run, and a repetition after the release could not start another.
    if (entry.quarantine) return ignored(`${machine} is quarantined`);
    if (await settings.holdOn(inventory.machine(machine), clock.now())) return ignored(`${machine} is on hold`);
    return type === nodeLost.type ? explainLoss(machine, since) : undefined;
  };

  return async (hint) => {
    const { data, id, since, source, type } = hint;
    refuseReserved(type, data);
    const explained = await explain(hint);
    if (explained) return explained;
    const { repeated, runs } = await worker.accept({ type, data, source, id, ingress, since, origin: "external" });
    return { result: repeated ? "repeated" : "accepted", runs };
  };
}
