import {
  backoffMs,
  builtinTypeOf,
  createRuns,
  dayMs,
  type EventDefinition,
  gpuReleaseRequested,
  isEndedByPerson,
  isRepair,
  isSickRepair,
  maxClockSkewMs,
  minuteMs,
  outcomeOfRun,
  type RunStatus,
  type RuntimeContext,
  stableId,
} from "#events";
import type { Ports } from "../../shared/define/define.ts";
import { trustNow } from "../../shared/fleet/restrictions.ts";

/** A run that a machine needs. */
export interface DueRepair {
  readonly event: EventDefinition;
  /** The event with which an operator requests the same repair. */
  readonly order?: EventDefinition;
  readonly data: { readonly machine: string; readonly reason?: string };
  /** The part of Lightsout that found the need. It is the last part of the event's source. */
  readonly source: "gpus" | "repair";
  /** When the cause began. Runs that began earlier were about something else. */
  readonly since: number;
  /** The cause is an open GPU fault. */
  readonly isFault?: true;
  /** A restart has fulfilled the reboot request, so the run only removes the label. */
  readonly isFulfilled?: boolean;
  /** When Lightsout first saw the machine's present boot. */
  readonly bootAt?: number | undefined;
  /** The run to start instead while this run may not begin. */
  readonly otherwise?: DueRepair | undefined;
}

/**
 * Publishes the event for a needed repair, and returns whether it did. Publishes nothing if a repair is in progress on the machine, an
 * operator has declined, a run has given up, or the last run has only just ended.
 */
export async function publishIfDue(need: DueRepair, runtime: RuntimeContext, { inventory }: Pick<Ports, "inventory">): Promise<boolean> {
  const { bootAt = 0, data, event, isFault, isFulfilled, order, since, source } = need;
  const { bus, clock, settings, site, store } = runtime;
  const { machine } = data;
  const now = clock.now();
  if (await settings.holdOn(inventory.machine(machine), now)) return false;
  const runs = createRuns(store);
  const open = (await runs.open(machine)).map((run) => builtinTypeOf(run.event));
  const comesFirst = source === "repair" ? isSickRepair : (type: string) => isRepair(type) || type === gpuReleaseRequested.type;
  if (open.some(comesFirst)) return false;
  // The id is stable, so Lightsout instances that reach the same decision publish only one event.
  const idAfter = (run = "") => stableId(event.type, machine, since, run);
  const alike = (await runs.since(since - maxClockSkewMs, machine)).filter((run) =>
    [event.type, order?.type].includes(builtinTypeOf(run.event)),
  );
  // An instance whose clock is behind gives its run too early a time. So use the event ids to find the runs for this need, and their order.
  const ids = new Set([idAfter(), ...alike.map(({ run }) => idAfter(run))]);
  const begun = new Set(alike.map((run) => run.event.id));
  const earlier = alike.filter((run) => run.status !== "finished" || Date.parse(run.updatedAt) >= since || ids.has(run.event.id));
  const last = earlier.find(({ run }) => !begun.has(idAfter(run)));
  const outcome = last && outcomeOfRun(last);
  // If the last repair was refused and somebody has restarted the machine since, the machine is checked at once.
  const isOvertaken = last && outcome?.status === "refused" && Date.parse(last.updatedAt) < bootAt;
  // An operator who declined has declined only the reboot. The label of a fulfilled request must still be removed, or it would hide every
  // later request.
  const isDeclined = outcome && isEndedByPerson(outcome) && !isFulfilled;
  if (last && !isOvertaken && (isDeclined || now - Date.parse(last.updatedAt) < restMs(outcome?.status, earlier.length))) return false;
  if (isFault && outcome?.code === "unknown-gpu") return false;
  if (outcome?.status === "observed" && (await trustNow(machine, settings, inventory, undefined)).set === "observe") return false;
  await bus.publish(event, data, { id: idAfter(last?.run), source: `lightsout/${site}/${source}` });
  return true;
}

/**
 * The pause before the next run. Up to the third run, there is none after a run that was interrupted or left work to do. Otherwise the
 * pause doubles each time, up to a day.
 */
const restMs = (ended: RunStatus | undefined, count: number): number =>
  count <= 3 && (ended === "ok" || ended === "superseded" || ended === "observed") ? 0 : backoffMs(5 * minuteMs, count - 1, dayMs);
