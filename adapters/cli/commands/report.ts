import type { Command } from "commander";
import type { Availability, DurationSummary, OutageReport, OutageRow } from "#adapters/operator/port.ts";
import { humanDuration, personText } from "#plain";
import { segment } from "../client.ts";
import { type Line, table } from "../layout.ts";
import type { Shell } from "../shell.ts";
import { paint } from "../text.ts";
import { savingText } from "./capacity.ts";

/** `report`: shows availability and outages. */
export function reportCommand(program: Command, shell: Shell): void {
  const report = program
    .command("report")
    .description("show availability, outages, their causes and energy saved")
    .option("--since <time>", "the start: 30d, 2027-06-01 (UTC) or 2027-06-01T18:00+02:00", "30d")
    .option("--until <time>", "the end (default: now)")
    .option("--pool <pool>", "only this pool")
    .option("--machine <machine>", "only this machine")
    .option("--limit <count>", "how many machines, causes and outages to list (default: 15, or all with --json)")
    .action(
      shell.action(async (options: Record<string, string>) => {
        const query = new URLSearchParams({ ...(!shell.json && { limit: "15" }), ...options });
        const answer = await shell.client.get<OutageReport>(`/v1/report?${query}`);
        shell.show(answer, () => [...summaryLines(answer), ...tables(answer), ...downtimeLines(answer)]);
        return "ok";
      }),
    );
  report
    .command("clear")
    .description("stop counting a machine's past outages as repeated, after you have fixed the cause")
    .argument("<machine>")
    .action(
      shell.action(async (machine: string) => {
        const answer = await shell.client.post<object>(`/v1/machines/${segment(machine)}/clear-outages`);
        shell.show(answer, () => [`Past outages of ${machine} no longer count as repeated. They stay in the report`]);
        return "ok";
      }),
    );
}

/** Rounded down, so that only a period without downtime shows 100 %. */
const percent = (ratio: number | undefined): string => (ratio === undefined ? "unknown" : `${Math.floor(ratio * 100_000) / 1000} %`);
const time = (ms: number): string => (ms > 0 ? humanDuration(ms) : "0s");

const durationLine = (label: string, some: DurationSummary | undefined): string[] =>
  some ? [`${label}: median ${time(some.medianMs)}, longest ${time(some.maxMs)}`] : [];

function summaryLines({ patterns, savedMoney, since, total, unobserved, until }: OutageReport): Line[] {
  const { availability, endedWithoutPerson, gpuHoursLost, outForRepairMs, plannedOutages, savedKWh, unplannedOutages } = total;
  const unobservedMs = unobserved.reduce((sum, { from, to }) => sum + Date.parse(to) - Date.parse(from), 0);
  const gap = unobservedMs > 0 ? ` (Lightsout did not observe ${time(unobservedMs)} of this period)` : "";
  return [
    paint("bold", `Availability from ${since} to ${until}: ${percent(availability)}${gap}`),
    `Outages: ${unplannedOutages} unplanned${unplannedOutages > 0 ? ` (${endedWithoutPerson} ended without an operator)` : ""}, ${plannedOutages} planned`,
    ...durationLine("Time to recover", total.timeToRecover),
    ...durationLine("Time to free pods", total.timeToFreePods),
    `Waiting for an operator: ${time(total.waitingMs)}`,
    ...(outForRepairMs ? [`Out for repair: ${time(outForRepairMs)}`] : []),
    ...(gpuHoursLost ? [`GPU-hours lost: ${gpuHoursLost}`] : []),
    ...(savedKWh === undefined ? [] : [`Energy saved by sleep: ${savingText({ kWh: savedKWh, money: savedMoney })}`]),
    ...(savedKWh === undefined && total.asleepMs > 0 ? ["Energy saved by sleep: unknown, because no idle draw was measured"] : []),
    ...patterns.map(({ summary }) => paint("bold", `Repeated: ${summary}`)),
  ];
}

function availabilityTable<Row extends Availability>(head: string, rows: readonly Row[], nameOf: (row: Row) => string): Line[] {
  const hasRepairs = rows.some(({ outForRepairMs }) => outForRepairMs);
  const cells = rows.map((row) => {
    const times = [row.unplannedMs, row.waitingMs, row.plannedMs, row.asleepMs, row.offMs, row.unknownMs];
    if (hasRepairs) times.push(row.outForRepairMs ?? 0);
    return [nameOf(row), percent(row.availability), `${row.unplannedOutages}`, ...times.map(time)];
  });
  const heads = [head, "AVAILABLE", "OUTAGES", "DOWN", "WAITING", "PLANNED", "ASLEEP", "OFF", "UNKNOWN", ...(hasRepairs ? ["REPAIR"] : [])];
  return ["", ...table(heads, cells, { spare: ["OFF", "ASLEEP", "WAITING"] })];
}

function enderText({ abandoned, endedBy }: OutageRow): string {
  if (!endedBy) return "still down";
  const who = { lightsout: "Lightsout", itself: "itself", person: personText(endedBy.name) }[endedBy.kind];
  return abandoned ? `${who} (taken out of service)` : who;
}

const outageCells = (one: OutageRow): string[] => [
  one.start,
  one.machine,
  one.durationMs === undefined ? "unknown" : time(one.durationMs),
  enderText(one),
  one.planned ? `planned: ${one.summary}` : (one.evidence?.line ?? one.summary),
];

function tables({ causes, machines, outages, pools, total }: OutageReport): Line[] {
  const more = (count: number): string[] => (count > 0 ? [paint("dim", `${count} more: use --limit or --json`)] : []);
  const causeCells = causes.map((one) => [one.summary, `${one.outages}`, `${one.machines}`, time(one.downMs)]);
  return [
    ...availabilityTable("POOL", pools, ({ pool }) => pool),
    ...availabilityTable("MACHINE", machines, ({ machine }) => machine),
    ...more(total.machines - machines.length),
    ...(causes.length > 0 ? ["", ...table(["TOP CAUSES", "OUTAGES", "MACHINES", "DOWN"], causeCells)] : []),
    ...(outages.length > 0 ? ["", ...table(["START", "MACHINE", "DURATION", "ENDED BY", "CAUSE"], outages.map(outageCells))] : []),
    ...more(total.unplannedOutages + total.plannedOutages - outages.length),
  ];
}

const maxDowntimes = 10;

function downtimeLines({ outages }: OutageReport): Line[] {
  return outages.flatMap(({ downtimes = [], machine, start }) => {
    if (downtimes.length === 0) return [];
    const lines = downtimes.slice(0, maxDowntimes).map(({ text }) => `  ${text}`);
    const more = downtimes.length > maxDowntimes ? [paint("dim", `  ${downtimes.length - maxDowntimes} more: use --json`)] : [];
    return ["", `Workloads of ${machine} in the outage of ${start}:`, ...lines, ...more];
  });
}
