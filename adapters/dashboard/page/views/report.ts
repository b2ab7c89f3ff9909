import type { DurationSummary, OutageReport, OutageRow, TimelineSegment } from "../../../operator/port.ts";
import { path, useRead } from "../api.ts";
import { now } from "../live.ts";
import { type Line, lines } from "../parts/lines.ts";
import { html, problem, say, section, type View } from "../parts/marks.ts";
import { route, setQuery, toMachine, toRun } from "../route.ts";
import { byWhom, capital, count, energy, figure, joined, span, when } from "../words.ts";

const periods = { "1h": "1 hour", "24h": "24 hours", "7d": "7 days", "30d": "30 days", "90d": "90 days" };

/** Rounded down, so that only a period without downtime shows 100 %. */
const percent = (ratio: number | undefined): string => (ratio === undefined ? "unknown" : `${Math.floor(ratio * 100_000) / 1000}\u00a0%`);
const shownOf = (shown: number, all: number): View => shown < all && `${shown} of ${figure(all)}`;

/** Availability and outages in a period, for the site, a pool or a machine. */
export function Report(): View {
  const { query } = route.value;
  const since = query.get("since") ?? "30d";
  const scope = query.get("machine") ?? query.get("pool");
  const wanted = new URLSearchParams({ ...Object.fromEntries(query), since, limit: "30" });
  const { data, error } = useRead<OutageReport>(`v1/report?${wanted}`, String(Math.floor(now.value / 60_000)));
  const choices = Object.entries(periods).map(
    ([value, label]) =>
      html`<button class=${value === since ? "btn-ink" : "btn-soft"} aria-pressed=${value === since} onClick=${() => setQuery({ since: value })}>${label}</button>`,
  );
  return html`${scope && html`<p class="crumb small faint"><a class="to" href=${path`#/report?since=${since}`}>All machines</a> / ${scope}</p>`}
    ${data ? sentence(data) : say("report", "Availability", !error && "Loading…")}
    <div class="periods" role="group" aria-label="Period">${choices}</div>
    ${problem(error)}${data && details(data, since)}`;
}

function sentence({ total: { availability, unplannedOutages }, unobserved }: OutageReport): View {
  const unknownMs = unobserved.reduce((sum, { from, to }) => sum + Date.parse(to) - Date.parse(from), 0);
  const unknown = unknownMs > 0 && `Lightsout did not observe ${span(unknownMs)} of this period.`;
  if (availability === undefined) return say("unknown", "Availability is unknown.", unknown);
  return say("report", `${percent(availability)} available, ${count(unplannedOutages, "unplanned outage")}`, unknown);
}

function details(report: OutageReport, since: string): View {
  const { outages, total } = report;
  const patterns = report.patterns.map(({ kind, subject, summary }): Line => ({ key: `${kind}/${subject}`, is: "fault", what: summary }));
  const pools = report.pools.map(
    ({ availability, machines, pool, unplannedMs, unplannedOutages }): Line => ({
      key: pool,
      is: "machines",
      subject: pool,
      what: percent(availability),
      to: path`#/report?since=${since}&pool=${pool}`,
      below: joined([count(machines, "machine"), count(unplannedOutages, "outage"), unplannedMs > 0 && `${span(unplannedMs)} down`]),
    }),
  );
  const causes = report.causes.slice(0, 8).map(
    ({ downMs, machines, outages, summary }): Line => ({
      key: summary,
      is: "look",
      what: capital(summary),
      below: `${count(outages, "outage")} on ${count(machines, "machine")}, ${span(downMs)} down`,
    }),
  );
  return html`<div class="report">
    ${figures(report)}${lines("Repeated in the last 30 days", patterns)}${timeline(report, since)}
    <div class="cols">
      <div>${lines("Pools", pools)}${lines("Top causes", causes)}</div>
      <div>${lines("Outages", outages.map(outageLine), shownOf(outages.length, total.plannedOutages + total.unplannedOutages))}</div>
    </div>
  </div>`;
}

function figures({ total }: OutageReport): View {
  const item = (label: string, value: string, note: View): View =>
    html`<div><dt class="quiet">${label}</dt><dd class="big">${value}</dd><dd class="small faint">${note}</dd></div>`;
  const durations = (label: string, some: DurationSummary | undefined): View =>
    item(label, some ? span(some.medianMs) : "–", some && `median; longest ${span(some.maxMs)}`);
  const { asleepMs, endedWithoutPerson, gpuHoursLost = 0, outForRepairMs = 0, savedKWh, unplannedOutages, waitingMs } = total;
  return html`<dl class="report-figures">
    ${durations("Time to recover", total.timeToRecover)}${durations("Time to free pods", total.timeToFreePods)}
    ${item("Waiting for an operator", span(waitingMs), unplannedOutages > 0 && `${endedWithoutPerson} of ${unplannedOutages} ended without an operator`)}
    ${item("Saved by sleep", savedKWh === undefined ? "–" : energy(savedKWh), asleepMs > 0 && `${span(asleepMs)} asleep`)}
    ${outForRepairMs > 0 && item("Out for repair", span(outForRepairMs), "summed over the machines")}
    ${gpuHoursLost > 0 && item("GPU-hours lost", figure(gpuHoursLost, 1), "in outages and repairs")}
  </dl>`;
}

/** Each state has its own shape, so that none depends on colour. */
const bars = {
  up: { label: "Up", y: 8, height: 8 },
  unplanned: { label: "Unplanned downtime", y: 0, height: 24 },
  planned: { label: "Planned downtime", y: 8, height: 16 },
  asleep: { label: "Asleep or off", y: 14, height: 2 },
  off: { label: "Off", y: 14, height: 2 },
  unknown: { label: "Unknown", y: 0, height: 0 },
};

/** Positions are percent. An outline keeps a short outage visible. */
function bar(state: keyof typeof bars, left: number, right: number, title?: string): View {
  const { height, y } = bars[state];
  const d = state === "unknown" ? `M${left} 12H${right}` : `M${left} ${y}H${right}v${height}H${left}z`;
  return html`<g><title>${title}</title><path class="t-clear" d="M${left} 7H${right}V17H${left}z" /><path class="t-${state}" d=${d} /></g>`;
}

const strip = (body: View, label?: string): View =>
  html`<svg class="strip" viewBox="0 0 100 24" preserveAspectRatio="none" role="img" aria-label=${label} aria-hidden=${!label}>${body}</svg>`;

function timeline(report: OutageReport, since: string): View {
  const first = Date.parse(report.since);
  const length = Date.parse(report.until) - first;
  const x = (at: string): number => ((Date.parse(at) - first) / length) * 100;
  const segment = ({ from, state, to }: TimelineSegment): View => bar(state, x(from), x(to), `${bars[state].label} from ${from} to ${to}`);
  const rows = report.machines.map(({ availability, machine, unknownMs, unplannedMs, unplannedOutages }, index) => {
    const label = `${count(unplannedOutages, "unplanned outage")}, ${span(unplannedMs)} down, ${span(unknownMs)} unknown`;
    return html`<a class="report-lane" key=${machine} href=${path`#/report?since=${since}&machine=${machine}`} data-row>
      <b>${machine}</b>${strip([bar("up", 0, 100), report.timeline[index]?.segments.map(segment)], label)}<span>${percent(availability)}</span>
    </a>`;
  });
  const ticks = [0, 0.5, 1].map((share) => html`<time>${when(first + share * length)}</time>`);
  const legend = (["up", "unplanned", "planned", "asleep", "unknown"] as const).map(
    (state) => html`<span>${strip(state.endsWith("planned") ? bar(state, 45, 55) : bar(state, 0, 100))}${bars[state].label}</span>`,
  );
  const body = html`${rows}<div class="report-lane small faint"><div class="spread">${ticks}</div></div>
    <p class="report-legend small quiet">${legend}</p>`;
  return section("Timeline", body, joined([shownOf(rows.length, report.total.machines), "most downtime first"]));
}

function endText({ abandoned, endedBy }: OutageRow): string {
  if (!endedBy) return "still down";
  if (abandoned) return "taken out of service";
  if (endedBy.kind === "person") return `ended${byWhom(endedBy.name ?? "local") || " by an operator"}`;
  return endedBy.kind === "itself" ? "returned by itself" : "ended by Lightsout";
}

function outageLine(outage: OutageRow): Line {
  const { causedBy, durationMs, end, endedBy, evidence, machine, planned, start, summary, waitingMs } = outage;
  const run = endedBy?.run ?? causedBy?.run;
  const duration = durationMs === undefined ? "unknown duration" : span(durationMs);
  const facts = joined([duration, endText(outage), waitingMs > 0 && `waited ${span(waitingMs)} for an operator`]);
  const ended = end ? "look" : "lost";
  return {
    key: `${machine} ${start}`,
    at: Date.parse(start),
    is: planned ? "work" : ended,
    subject: machine,
    what: planned ? `planned: ${summary}` : summary,
    to: run ? toRun(run) : toMachine(machine),
    below: [
      facts,
      evidence && html`<div><code>${evidence.line}</code></div>`,
      outage.downtimes?.map(({ text }) => html`<div>${text}</div>`),
    ],
  };
}
