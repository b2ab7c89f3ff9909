import { type OutageReport, type OutageRow, outageCauseText, type ReportQuery } from "#adapters/operator/port.ts";
import { createPause, downtimeRows, LightsoutError, listed, type RuntimeContext } from "#events";
import type { Ports } from "../../shared/define/define.ts";
import { machineLogKey, machineLogs, type OutageLog, readOutageLog, readPatterns } from "../../shared/records/outages.ts";
import type { OffPeriod, OutageRecord, Span } from "../../shared/rules/outage.ts";
import { readSleepSaving } from "./energy.ts";
import { availabilityOf, type MachineHistory, type Period, topCauses } from "./rules/availability.ts";
import { waitedMs } from "./rules/durations.ts";
import { repairPeriodsOf } from "./rules/machine-log.ts";
import { clip, measureWithout, unobservedIn } from "./rules/spans.ts";
import { timelineOf } from "./rules/timeline.ts";

interface Sources {
  readonly runtime: Pick<RuntimeContext, "clock" | "picture" | "store">;
  readonly ports: Pick<Ports, "inventory" | "policy">;
}

const maxTimelines = 50;
const iso = (at: number): string => new Date(at).toISOString();

/** Builds the report from the fleet picture. Throws `LO_UNKNOWN_POOL` or `LO_UNKNOWN_MACHINE`. */
export async function readReport(sources: Sources, query: ReportQuery): Promise<OutageReport> {
  const { ports, runtime } = sources;
  const { limit } = query;
  const log = await readOutageLog(runtime);
  const now = runtime.clock.now();
  const until = Math.min(now, query.until ?? now);
  // The report starts at the first observation. A period that ends before then is not changed, and all of its time is unknown.
  const first = log.coverage?.since ?? until;
  const span: Span = [first < until ? Math.max(query.since, first) : query.since, until];
  const gaps = unobservedIn(span, log.coverage, now);
  const measure = measureWithout(gaps);
  const period: Period = { span, observedMs: (some) => measure(clip(some, span)) };
  const histories = await readHistories(sources, log, query, span);

  const rows = await mapPausing(histories, (history) => ({ history, sums: availabilityOf([history], period) }));
  rows.sort(
    (a, b) =>
      b.sums.unplannedMs - a.sums.unplannedMs ||
      b.sums.unplannedOutages - a.sums.unplannedOutages ||
      (b.sums.outForRepairMs ?? 0) - (a.sums.outForRepairMs ?? 0),
  );
  const worst = rows.slice(0, limit);
  const pools = [...Map.groupBy(histories, ({ pool }) => pool)];
  const outages = histories.flatMap((history) => history.outages).sort((a, b) => b.start - a.start);
  const total = availabilityOf(histories, period);
  const { price } = ports.policy.watts;
  const names = new Set(histories.map(({ machine }) => machine));
  const { patterns } = await readPatterns(await runtime.picture.read());
  return {
    since: iso(span[0]),
    until: iso(span[1]),
    total: { machines: histories.length, ...total },
    savedMoney: price && total.savedKWh && Math.round(total.savedKWh * price * 100) / 100,
    unobserved: gaps.map(([from, to]) => ({ from: iso(from), to: iso(to) })),
    pools: await mapPausing(pools, ([pool, members]) => ({ pool, machines: members.length, ...availabilityOf(members, period) })),
    machines: worst.map(({ history: { machine, pool }, sums }) => ({ machine, pool, ...sums })),
    causes: topCauses(outages, period).slice(0, limit),
    patterns: patterns.filter(({ machines }) => machines.some((name) => names.has(name))),
    timeline: await mapPausing(worst.slice(0, maxTimelines), ({ history }) => ({
      machine: history.machine,
      segments: timelineOf(history, period, gaps),
    })),
    outages: await mapPausing(outages.slice(0, limit), (outage) => rowOf(outage, now)),
  };
}

/** Maps items and yields to the event loop in between, so that a large report does not delay actions. */
async function mapPausing<Item, Result>(items: readonly Item[], convert: (item: Item) => Result): Promise<Result[]> {
  const pause = createPause();
  const results: Result[] = [];
  for (const item of items) if (results.push(convert(item)) % 32 === 0) await pause();
  return results;
}

/** The requested machines, including those that were removed during or after the period. */
async function readHistories({ ports, runtime }: Sources, log: OutageLog, query: ReportQuery, [from, to]: Span): Promise<MachineHistory[]> {
  const { inventory } = ports;
  const now = runtime.clock.now();
  const removed = log.machines.values().filter(({ machine, removedAt = now }) => !inventory.has(machine) && removedAt > from);
  const all = [...inventory.machines().map(({ name, pool }) => ({ machine: name, pool })), ...removed];
  if (query.machine !== undefined && !log.machines.has(query.machine)) inventory.machine(query.machine);
  const pools = new Set(all.map(({ pool }) => pool));
  if (query.pool !== undefined && !pools.has(query.pool))
    throw new LightsoutError("LO_UNKNOWN_POOL", `there is no pool "${query.pool}"`, { hint: `Pools: ${listed([...pools])}` });

  const savedWh = await readSleepSaving(runtime);
  const inPeriod = log.outages.filter(({ end = to, start }) => start <= to && end >= from);
  const outages = Map.groupBy(inPeriod, ({ machine }) => machine);
  const wanted = all.filter(({ machine, pool }) => (query.machine ?? machine) === machine && (query.pool ?? pool) === pool);
  return mapPausing(wanted, ({ machine, pool }) => {
    const own = log.machines.get(machine);
    const current: OffPeriod[] = own?.off ? [[own.off.since, now, own.off.kind, savedWh(own, now, false) ?? null]] : [];
    const offPeriods = [...(own?.offPeriods ?? []), ...current].filter(([start, end]) => start < to && end > from);
    const repairPeriods = own && repairPeriodsOf(own, now);
    const gpus = inventory.has(machine) ? inventory.machine(machine).gpus : 0;
    return { machine, pool, gpus, repairPeriods, log: own, outages: outages.get(machine) ?? [], offPeriods };
  });
}

function rowOf(outage: OutageRecord, now: number): OutageRow {
  const { cause, causedBy, end, endedBy, evidence, isAbandoned, isPartial, machine, planned, podsFreedAt, start, versions, workloads } =
    outage;
  return {
    machine,
    start: iso(start),
    podsFreedAt: podsFreedAt === undefined ? undefined : iso(podsFreedAt),
    end: end === undefined ? undefined : iso(end),
    durationMs: isPartial ? undefined : Math.max(0, (end ?? now) - start),
    waitingMs: waitedMs(outage, [start, end ?? now]),
    planned,
    cause,
    summary: outageCauseText(outage),
    causedBy,
    endedBy,
    abandoned: isAbandoned,
    versions,
    workloads,
    downtimes: outage.downtimes && downtimeRows(outage.downtimes, now),
    evidence,
  };
}

/** Stops counting a machine's past outages toward patterns. They stay in the report. */
export async function clearOutages({ ports, runtime }: Sources, machine: string): Promise<void> {
  const { name } = ports.inventory.machine(machine);
  await machineLogs(runtime.store).change(machineLogKey(name), (log) => log && { ...log, clearedAt: runtime.clock.now() });
}
