import { useState } from "preact/hooks";
import type { RolloutRow, RolloutTable } from "../../../operator/port.ts";
import { toMachine, toRun } from "../route.ts";
import { capital, some } from "../words.ts";
import { html, type Mark, mark, type View } from "./marks.ts";

const marks: { [State in RolloutRow["state"]]?: Mark } = {
  "under-way": "work",
  waiting: "work",
  soaking: "work",
  asking: "ask",
  done: "check",
  failed: "fault",
};

const row = ({ from, machine, note, run, state, to }: RolloutRow) =>
  html`<tr key=${machine}>
    <td><a href=${run ? toRun(run) : toMachine(machine)}>${machine}</a></td><td>${from}</td><td>${to}</td>
    <td><span class="marked">${mark(marks[state] ?? "look")}${capital(state.replaceAll("-", " "))}</span></td><td>${note}</td>
  </tr>`;

/** The plan and the progress of a rollout. A long table begins shortly before the first machine that is not done. */
export function Rollout({ changes, obstacle, rows, says, workloads = [] }: RolloutTable): View {
  const [all, setAll] = useState(rows.length <= 30);
  const first = Math.max(0, rows.findIndex(({ state }) => state !== "done") - 3);
  const change = ({ lines, machines }: RolloutTable["changes"][number]) =>
    html`<p><b>On ${some(machines)}</b></p><ul class="small quiet">${lines.map((line) => html`<li>${line}</li>`)}</ul>`;
  return html`<div class="rollout">
    <p><b>${capital(says)}</b> ${!all && html`<button type="button" class="btn-text" onClick=${() => setAll(true)}>Show all</button>`}</p>
    ${obstacle && html`<p><b>Delayed:</b> ${obstacle}</p>`}
    <div class="sheet" tabindex="0"><table>
      <thead><tr>${["Machine", "From", "To", "State", "Note"].map((head) => html`<th>${head}</th>`)}</tr></thead>
      <tbody>${(all ? rows : rows.slice(first, first + 30)).map(row)}</tbody>
    </table></div>
    ${changes.map(change)}
    ${workloads.map((line) => html`<p class="small">${line}</p>`)}
  </div>`;
}
