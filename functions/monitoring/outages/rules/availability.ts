import type { Availability, DurationSummary, OutageReport } from "#adapters/operator/port.ts";
import { outageCauseText } from "#adapters/operator/port.ts";
import { hourMs } from "#events";
import type { MachineLog, OffPeriod, OutageRecord, RepairKind, RepairPeriod, Span } from "../../../shared/rules/outage.ts";
import { partsOf, podsFreedMs, recoveryMs, waitedMs } from "./durations.ts";
import { clip, lengthOf, mergeSpans, withoutSpans } from "./spans.ts";

/** The period of a report. */
export interface Period {
  readonly span: Span;
  /** How much of a span lies in the period, and was observed. */
  observedMs(span: Span): number;
}

/** A machine's history within the period. */
export interface MachineHistory {
  readonly machine: string;
  readonly pool: string;
  readonly log: MachineLog | undefined;
  readonly outages: readonly OutageRecord[];
  readonly offPeriods: readonly OffPeriod[];
  readonly repairPeriods?: readonly RepairPeriod[] | undefined;
  readonly gpus?: number;
}

const spanOf = ({ end = Number.POSITIVE_INFINITY, start }: OutageRecord): Span => [start, end];
const bounds = ([from, to]: OffPeriod | RepairPeriod): Span => [from, to];

/** The part of the period for which the machine has a log. */
export const loggedSpan = ({ log }: MachineHistory, { span }: Period): Span =>
  clip([log?.since ?? span[1], log?.removedAt ?? span[1]], span);

/** When the machine was out for repair although it ran. That is downtime, but no outage. */
export function runningRepairs({ offPeriods, outages, repairPeriods = [] }: MachineHistory, kind: RepairKind): Span[] {
  const periods = mergeSpans(repairPeriods.filter((one) => one[2] === kind).map(bounds));
  if (periods.length === 0) return [];
  const down = mergeSpans([...outages.map(spanOf), ...offPeriods.map(bounds)]);
  return periods.flatMap((one) => withoutSpans(one, down));
}

/** If a machine was down before and after a gap in observation of at most this length, it counts as down during the gap. */
const bridgedMs = 15 * 60_000;

/** The downtime of an outage within a part of the period. */
function downtimeOf(outage: OutageRecord, part: Span, { observedMs }: Period): number {
  const span = clip(spanOf(outage), part);
  const observed = observedMs(span);
  return outage.end !== undefined && !outage.isPartial && lengthOf(span) - observed <= bridgedMs ? lengthOf(span) : observed;
}

function summarise(values: readonly number[]): DurationSummary | undefined {
  const { length } = values;
  if (length === 0) return undefined;
  const sorted = Float64Array.from(values).sort();
  const medianMs = ((sorted[(length - 1) >> 1] ?? 0) + (sorted[length >> 1] ?? 0)) / 2;
  return { count: length, medianMs, maxMs: sorted[length - 1] ?? 0 };
}

/** Adds up the histories of some machines. Each moment counts as exactly one of: up, unplanned, planned, asleep, off or unknown. */
export function availabilityOf(histories: readonly MachineHistory[], period: Period): Availability {
  const { observedMs, span } = period;
  const times = { unplannedMs: 0, plannedMs: 0, asleepMs: 0, offMs: 0 };
  const sums = { unknownMs: 0, outForRepairMs: 0, waitingMs: 0, unplannedOutages: 0, plannedOutages: 0, endedWithoutPerson: 0 };
  const recoveries: number[] = [];
  const releases: number[] = [];
  let knownMs = 0;
  let gpuMs: number | undefined;
  let savedWh: number | undefined;

  function addOutage(outage: OutageRecord, logged: Span): void {
    const parts = partsOf(outage);
    const plannedMs = downtimeOf(outage, clip(parts.planned, logged), period);
    const unplannedMs = downtimeOf(outage, clip(parts.unplanned, logged), period);
    const inGapsMs = plannedMs + unplannedMs - observedMs(clip(spanOf(outage), logged));
    knownMs += inGapsMs;
    sums.unknownMs -= inGapsMs;
    times.plannedMs += plannedMs;
    times.unplannedMs += unplannedMs;
    sums[outage.planned ? "plannedOutages" : "unplannedOutages"] += 1;
    if (outage.planned) return;
    sums.waitingMs += waitedMs(outage, span);
    if (outage.endedBy && outage.endedBy.kind !== "person" && !outage.isAbandoned && !outage.waits?.length) sums.endedWithoutPerson += 1;
    const recovery = recoveryMs(outage);
    if (recovery !== undefined) recoveries.push(recovery);
    const release = podsFreedMs(outage);
    if (release !== undefined) releases.push(release);
  }

  function addDowntime(history: MachineHistory, logged: Span): void {
    const { gpus = 0, offPeriods, outages, repairPeriods = [] } = history;
    const measure = (spans: readonly Span[]): number => spans.reduce((sum, one) => sum + observedMs(clip(one, logged)), 0);
    const before = times.plannedMs + times.unplannedMs;
    for (const outage of outages) addOutage(outage, logged);
    times.plannedMs += measure(runningRepairs(history, "planned"));
    times.unplannedMs += measure(runningRepairs(history, "unplanned"));
    const repairs = mergeSpans(repairPeriods.map(bounds));
    sums.outForRepairMs += measure(repairs);
    if (gpus === 0) return;
    const off = repairs.length > 0 ? mergeSpans(offPeriods.map(bounds)) : [];
    const offForRepairMs = measure(repairs) - measure(repairs.flatMap((one) => withoutSpans(one, off)));
    gpuMs = (gpuMs ?? 0) + gpus * (times.plannedMs + times.unplannedMs - before + offForRepairMs);
  }

  for (const history of histories) {
    const logged = loggedSpan(history, period);
    knownMs += observedMs(logged);
    sums.unknownMs += lengthOf([span[0], logged[1]]) - observedMs(logged);
    addDowntime(history, logged);
    for (const [from, to, kind, wattHours] of history.offPeriods) {
      const ms = observedMs(clip([from, to], logged));
      times[kind === "asleep" ? "asleepMs" : "offMs"] += ms;
      if (wattHours !== null && ms > 0) savedWh = (savedWh ?? 0) + (wattHours * ms) / (to - from);
    }
  }
  const upMs = Math.max(0, knownMs - times.unplannedMs - times.plannedMs - times.asleepMs - times.offMs);
  return {
    availability: upMs + times.unplannedMs > 0 ? upMs / (upMs + times.unplannedMs) : undefined,
    upMs,
    ...times,
    ...sums,
    gpuHoursLost: gpuMs === undefined ? undefined : Math.round((gpuMs / hourMs) * 10) / 10,
    timeToRecover: summarise(recoveries),
    timeToFreePods: summarise(releases),
    savedKWh: savedWh === undefined ? undefined : Math.round(savedWh) / 1000,
  };
}

/** The causes of unplanned outages, the most downtime first. Each crash signature is a cause of its own. */
export function topCauses(outages: readonly OutageRecord[], period: Period): OutageReport["causes"] {
  const unplanned = outages.filter(({ planned }) => !planned);
  const groups = Map.groupBy(unplanned, ({ cause, evidence }) => evidence?.signature || cause);
  const rows = [...groups.values()].flatMap((group) =>
    group.slice(0, 1).map(({ cause, evidence }) => ({
      cause,
      signature: evidence?.signature,
      summary: evidence?.signature ? `crash: ${evidence.signature}` : outageCauseText({ cause }),
      outages: group.length,
      machines: new Set(group.map(({ machine }) => machine)).size,
      downMs: group.reduce((sum, one) => sum + downtimeOf(one, clip(partsOf(one).unplanned, period.span), period), 0),
    })),
  );
  return rows.sort((a, b) => b.downMs - a.downMs || b.outages - a.outages);
}
