import type { Forecast, WorkloadForecast } from "../../../operator/port.ts";
import { capital, count } from "../words.ts";
import { html, mark, section, type View } from "./marks.ts";

const maxShown = 6;

const row = ({ fate, pods, text, workload }: WorkloadForecast): View =>
  html`<p class="marked">
    ${mark(fate === "waits" || fate === "ends" ? "refuse" : "check")}
    <span>${workload}${pods > 1 && ` (${pods} pods)`}<br /><span class="faint">${capital(text)}</span></span>
  </p>`;

/** What would happen to a machine's workloads if it failed now. */
export function forecast({ notes, workloads }: Forecast): View {
  const rest = workloads.slice(maxShown);
  return section("If it fails", [
    workloads.slice(0, maxShown).map(row),
    rest.length > 0 && html`<details><summary>${count(rest.length, "more workload")}</summary>${rest.map(row)}</details>`,
    notes.map((note) => html`<p class="quiet">${capital(note)}</p>`),
  ]);
}
