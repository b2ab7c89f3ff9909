import type { MachineList } from "../../../operator/port.ts";
import type { LogEntry } from "../../../power/port.ts";
import { path, useRead } from "../api.ts";
import { tree } from "./fields.ts";
import { type Line, lineList } from "./lines.ts";
import { html, problem, type View } from "./marks.ts";

// Each of these asks the BMC when it is shown.

const asking = html`<p class="quiet" role="status">Querying the BMC…</p>`;

/** What the BMC says now. */
export function LiveReading({ id }: { id: string }): View {
  const { data, error } = useRead<MachineList>(path`v1/machines?name=${id}&live=true`);
  const row = data?.machines[0];
  return problem(error) ?? (row ? tree({ power: row.power, identity: row.identityDetail, sources: row.witnesses }) : asking);
}

const marks = { ok: "look", unknown: "look", warning: "differs", critical: "fault" } as const;

/** The newest entries of the BMC's event log. */
export function EventLog({ id }: { id: string }): View {
  const { data, error } = useRead<{ entries: LogEntry[] }>(path`v1/machines/${id}/log?limit=50`);
  if (!data) return problem(error) ?? asking;
  const all = data.entries.map(({ at, message, severity }, index): Line => {
    const time = Date.parse(at ?? "");
    const below = severity === "warning" || severity === "critical" ? severity : undefined;
    return { key: String(index), is: marks[severity], what: message, below, ...(!Number.isNaN(time) && { at: time }) };
  });
  if (all.length === 0) return html`<p class="empty">The log is empty.</p>`;
  return html`<p class="quiet">Newest first. Times are from the BMC’s clock.</p><div class="log" tabindex="0">${lineList(all.toReversed())}</div>`;
}
