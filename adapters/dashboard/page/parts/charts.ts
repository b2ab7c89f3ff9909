import type { RunLine, Series } from "../../../operator/port.ts";
import { now } from "../live.ts";
import { clock } from "../words.ts";
import { markOfRun } from "./lines.ts";
import { html, type View } from "./marks.ts";

/** A time axis that ends now. Places on it are percent, so that charts have any width and their text keeps its size. */
export interface Axis {
  readonly from: number;
  readonly ticks: readonly number[];
  x(at: number): number;
}

const minute = 60_000;

/** An axis that reaches back to the earliest of these times, but at most a day. */
export function axisOver(times: readonly number[]): Axis {
  const to = now.value;
  const from = Math.max(to - 1440 * minute, Math.min(to - 2 * minute, ...times));
  const step = ([1, 2, 5, 10, 15, 30, 60, 120, 180].find((minutes) => minutes * minute * 5 >= to - from) ?? 360) * minute;
  const x = (at: number) => Math.min(100, Math.max(0, ((at - from) / (to - from)) * 100));
  const offset = new Date(to).getTimezoneOffset() * minute;
  const ticks = Array.from({ length: 6 }, (_, index) => (Math.ceil((from - offset) / step) + index) * step + offset);
  return { from, x, ticks: ticks.filter((at) => x(at) > 5 && x(at) < 95) };
}

/** When each series begins. */
export const timesOf = (...all: Series[]): number[] => all.flatMap((series) => series[0]?.[0] ?? []);

/** The intervals of a series in which its value is known. */
const stretches = (series: Series, { x }: Axis) =>
  series.flatMap(([at, value], index) => {
    const [left, right] = [x(at), x(series[index + 1]?.[0] ?? now.value)];
    return value === null || right === 0 ? [] : { at, value, left, right };
  });

const plot = ({ ticks, x }: Axis, height: number, label: string, body: View) =>
  html`<svg class="plot" height=${height} viewBox="0 0 100 ${height}" preserveAspectRatio="none" role="img" aria-label=${label}>
    <path class="grid" d=${ticks.map((at) => `M${x(at)} 0v${height}`).join("")} />${body}
  </svg>`;

/** A bar where the answer was yes, a line where it was no, and nothing where it is unknown. */
export function lane(series: Series, axis: Axis): View {
  const parts = stretches(series, axis);
  const label = parts.map(({ at, value }) => `${value ? "yes" : "no"} from ${clock(at)}`).join(", ") || "unknown";
  const bars = parts.map(
    ({ left, right, value }) => html`<path class=${value ? "b-on" : "b-off"} d="M${left} 16V${value ? 6 : 14}H${right}V16z" />`,
  );
  return plot(axis, 22, label, bars);
}

/** A bar for each run. */
export function runLane(runs: readonly RunLine[], axis: Axis): View {
  const bar = (run: RunLine) => {
    const right = axis.x(run.open ? now.value : run.updatedAt);
    const left = Math.min(axis.x(run.startedAt), right - 0.4);
    return html`<path class="fill m-${markOfRun(run)}" d="M${left} 16V6H${right}V16z"><title>${run.says}</title></path>`;
  };
  return plot(axis, 22, "The runs that are listed below", runs.map(bar));
}

/** Samples are minutes apart, so the curve ends at the `present` value. */
export function curve(series: Series, present: number | undefined, axis: Axis, unit: (value: number) => string): View {
  const height = 112;
  const parts = stretches([...series, [now.value, present ?? null]], axis);
  if (parts.length === 0) return html`<span class="faint">not measured</span>`;
  const values = parts.map(({ value }) => value);
  const most = Math.max(...values);
  const y = (value: number) => height - 1 - (value / (most || 1)) * (height - 24);
  const area = parts.map(({ left, right, value }) => `M${left} ${height}V${y(value)}H${right}V${height}z`);
  const line = parts.map(({ left, right, value }, at) => `${parts[at - 1]?.right === left ? "L" : "M"}${left} ${y(value)}H${right}`);
  const label = `Between ${unit(Math.min(...values))} and ${unit(most)} since ${clock(axis.from)}`;
  const note = `peak ${unit(most)}, sampled every 5m`;
  const body = html`<path class="area" d=${area.join("")} /><path class="curve" d=${line.join("")} />`;
  return html`<div class="graph"><span class="small faint">${note}</span>${plot(axis, height, label, body)}</div>`;
}

/** The times below a chart. */
export const tickLabels = ({ ticks, x }: Axis): View =>
  html`<svg class="plot" height="20" aria-hidden="true">${ticks.map((at) => html`<text x="${x(at)}%" y="15">${clock(at)}</text>`)}</svg>`;

/** A series on an axis of its own; nothing if it is empty. */
export function graph(series: Series, present: number | undefined, unit: (value: number) => string): View {
  const axis = axisOver(timesOf(series));
  return series.length > 0 && [curve(series, present, axis, unit), tickLabels(axis)];
}
