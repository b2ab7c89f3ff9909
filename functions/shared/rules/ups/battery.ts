import type { Machine } from "#adapters/inventory/port.ts";
import type { UpsReading } from "#adapters/ups/port.ts";
import { type Duration, humanDuration, type LedgerEntry, milliseconds } from "#events";
import { type Discharge, nextDischarge } from "./ups-discharge.ts";
import type { TrackedUpsFault } from "./ups-faults.ts";
import { announcesShutdown, supplyOf } from "./ups-status.ts";

/** What the configuration says about one UPS. Charges are shares between 0 and 1. */
export interface UpsPolicy {
  readonly off: readonly {
    readonly pools: readonly string[];
    readonly after?: Duration | undefined;
    readonly runtime?: Duration | undefined;
    readonly charge?: number | undefined;
  }[];
  readonly back: { readonly after: Duration; readonly charge: number };
}

/** What was last seen of a UPS. Times are wall clock milliseconds. */
export interface UpsSeen {
  readonly name: string;
  readonly on: "mains" | "battery" | "unknown";
  /** Absent while the UPS cannot be read. */
  readonly reading?: UpsReading;
  /** Why `on` is unknown. */
  readonly why?: string;
  /** When `on` was last known. */
  readonly at?: number;
  /** Utility power has been back for as long as `back` requires, and the battery is charged enough. */
  readonly steady?: true;
  /**
   * The UPS has been unreadable for longer than its battery could last, and the BMCs of its machines respond. So utility power is probably
   * back.
   */
  readonly isOutlasted?: true;
  /** Set while the UPS reports utility power and a discharge at the same time. */
  readonly discharge?: Discharge;
  /** The faults that the UPS reports about itself. They are kept while the UPS cannot be read. */
  readonly faults?: readonly TrackedUpsFault[];
  /** Set from the first reading on battery until utility power is back; if a stage was reached, until utility power is steady. */
  readonly outage?: {
    /** For how long the UPS was seen on battery since it last had utility power. */
    readonly batteryMs: number;
    /** The pools that must be off, each with the time at which it became due. Empty while there is utility power. */
    readonly due: readonly { readonly pool: string; readonly since: number }[];
    readonly reachedStage: boolean;
    readonly low: boolean;
    /** How long the battery would last, at the last reading on battery. */
    readonly runtimeMs?: number;
  };
}

/**
 * The thresholds `runtime` and `charge` apply only after this time on battery. That excludes a brief power dip, and a self-test that the
 * UPS does not announce.
 */
const flickerMs = 30_000;
/** Shutdowns continue for this long after the last reading, because the NUT server itself shuts down when the battery is low. */
const unreadMs = 15 * 60_000;
/** How long a battery is taken to last if its UPS does not say. */
const defaultRuntimeMs = 30 * 60_000;

/**
 * The state of a UPS after a reading, or after a failed reading, for which `reading` is the reason.
 *
 * @param time `sameMs`: for how long this process has seen the current power source without a break. `stepMs`: how much of that time has
 * passed since the previous reading
 */
export function nextSeen(
  before: UpsSeen,
  reading: UpsReading | string,
  { back, off }: UpsPolicy,
  time: { readonly now: number; readonly sameMs: number; readonly stepMs: number },
): UpsSeen {
  const { at, name, outage } = before;
  const unknown = { name, on: "unknown", ...(at !== undefined && { at }), ...(outage && { outage }) } as const;
  if (typeof reading === "string") return { ...unknown, ...(before.discharge && { discharge: before.discharge }), why: reading };
  const { charge = Number.POSITIVE_INFINITY, runtimeMs = Number.POSITIVE_INFINITY, status } = reading;
  const discharge = nextDischarge(before, reading, time.now);
  const read = { reading, ...(discharge && { discharge }) };
  const seen = { name, on: supplyOf(reading), ...read, at: time.now };
  // Some models announce a shutdown all the time, so it counts only from a UPS that has reported something else before.
  if (seen.on === "unknown" || (at === undefined && announcesShutdown(reading)))
    return { ...unknown, ...read, why: `its status is "${status.join(" ")}"` };
  const isLow = status.includes("LB") || status.includes("FSD");
  if (seen.on === "mains") {
    const isCharged = charge / 100 >= back.charge && !isLow && !discharge?.isDraining;
    if (time.sameMs >= milliseconds(back.after) && isCharged) return { ...seen, steady: true };
    return outage?.reachedStage ? { ...seen, outage: { batteryMs: 0, due: [], reachedStage: true, low: false } } : seen;
  }
  const batteryMs = (outage?.batteryMs ?? 0) + time.stepMs;
  const isReached = (stage: UpsPolicy["off"][number]) =>
    (stage.after !== undefined && batteryMs >= milliseconds(stage.after)) ||
    (batteryMs >= flickerMs && stage.runtime !== undefined && runtimeMs <= milliseconds(stage.runtime)) ||
    (batteryMs >= flickerMs && stage.charge !== undefined && charge / 100 <= stage.charge);
  const pools = (isLow ? off : off.slice(0, off.findLastIndex(isReached) + 1)).flatMap((stage) => stage.pools);
  // A stage stays reached although the runtime rises as machines go off. A low battery makes all stages due again.
  const kept = isLow && !outage?.low ? [] : (outage?.due ?? []);
  const due = [...kept, ...pools.filter((pool) => !kept.some((one) => one.pool === pool)).map((pool) => ({ pool, since: time.now }))];
  const reachedStage = due.length > 0 || !!outage?.reachedStage;
  const left = reading.runtimeMs !== undefined && { runtimeMs };
  return { ...seen, outage: { batteryMs, due, reachedStage, low: isLow || !!outage?.low, ...left } };
}

/**
 * Whether a UPS that became unreadable during an outage would have an empty battery by now. The time in which shutdowns continue
 * (`unreadMs`) must be over too.
 */
export const isPastRuntime = ({ at = 0, on, outage }: UpsSeen, now: number): boolean =>
  on === "unknown" && outage !== undefined && now - at >= Math.max(unreadMs, outage.runtimeMs ?? defaultRuntimeMs);

/**
 * Since when a machine that is fed by these UPSes must be off; `undefined` if it may run. The machine may run while one UPS has not reached
 * the stage of its pool, or if an operator has powered it on since.
 */
export function dueSince({ pool }: Machine, feeds: readonly UpsSeen[], entry: LedgerEntry | undefined, now: number): number | undefined {
  const times = feeds.flatMap(({ outage }) => outage?.due.find((one) => one.pool === pool)?.since ?? []);
  if (times.length < feeds.length || !feeds.some(({ at = 0 }) => now - at < unreadMs)) return undefined;
  const since = Math.max(...times);
  return entry?.want === "on" && !entry.emitted && Date.parse(entry.since ?? "") > since ? undefined : since;
}

/**
 * Why a machine that is fed by these UPSes must not be powered on; `undefined` if no UPS has an outage, or another UPS has utility power.
 */
export function batteryReason(feeds: readonly UpsSeen[]): string | undefined {
  const failed = feeds.find(({ outage }) => outage);
  return failed && !feeds.some(({ on, outage }) => on === "mains" && !outage) ? outageText(failed) : undefined;
}

/**
 * Like `batteryReason`, for a cold start that an operator approves. Ignores a UPS that `isOutlasted`, because its NUT server may be among
 * the machines to start.
 */
export const coldStartObstacle = (feeds: readonly UpsSeen[]): string | undefined =>
  batteryReason(feeds.filter(({ isOutlasted }) => !isOutlasted));

/** Describes a UPS that has an outage. */
export function outageText({ name, on }: UpsSeen): string {
  if (on === "mains") return `UPS ${name} is back on utility power, but power and charge are not stable yet`;
  return on === "battery" ? `UPS ${name} is on battery` : `UPS ${name} lost utility power, and its current state is unknown`;
}

/** Describes a reading: `OB DISCHRG, 80 %, 20m left, 900 W`. */
export const readingText = ({ charge, runtimeMs, status, watts }: UpsReading): string =>
  [
    status.join(" ") || "no status",
    ...(charge === undefined ? [] : [`${charge} %`]),
    ...(runtimeMs === undefined ? [] : [`${humanDuration(runtimeMs)} left`]),
    ...(watts === undefined ? [] : [`${watts} W`]),
  ].join(", ");

/** The names of the machines that a UPS feeds: those with the domain `ups:<name>`, or all if none has it. */
export function fedBy(ups: string, machines: readonly Pick<Machine, "name" | "domains">[]): ReadonlySet<string> {
  const named = machines.filter(({ domains }) => domains.includes(`ups:${ups}`));
  return new Set((named.length > 0 ? named : machines).map(({ name }) => name));
}
