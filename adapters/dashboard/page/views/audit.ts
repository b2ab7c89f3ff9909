import { h } from "preact";
import { useState } from "preact/hooks";
import type { AuditEntry, AuditPage } from "../../../operator/port.ts";
import { me, path, useRead } from "../api.ts";
import { board } from "../live.ts";
import { auditText } from "../parts/audit-words.ts";
import { isEmpty, nameOf, tree } from "../parts/fields.ts";
import { type Line, lineList } from "../parts/lines.ts";
import { html, type Mark, problem, say, type View } from "../parts/marks.ts";
import { toMachine, toRun } from "../route.ts";

/** Who did what: to one machine, or to all. */
export function Audit({ machine }: { machine: string }): View {
  if (me.value?.role !== "admin") return say("refuse", "Only an admin may read the audit log.", `You are logged in as ${me.value?.role}.`);
  const command = html`<code>lightsout audit${machine && ` --machine ${machine}`} --format csv</code>`;
  return html`${machine && html`<p class="crumb small faint"><a class="to" href=${toMachine(machine)}>${machine}</a> / Audit log</p>`}
    ${say("runs", machine ? `Who did what to ${machine}` : "Who did what", html`Newest first. To export it: ${command}`)}
    ${h(Page, { address: path`v1/audit?limit=50` + (machine && path`&machine=${machine}`), isFirst: true })}`;
}

/** A page can be empty although more follow. Then the next one is read at once. */
function Page({ address, before, isFirst }: { address: string; before?: number; isFirst: boolean }): View {
  const { data, error } = useRead<AuditPage>(before ? `${address}&before=${before}` : address);
  const [isWanted, setWanted] = useState(false);
  if (!data) return problem(error) ?? html`<p class="empty">Loading…</p>`;
  const { entries, next } = data;
  const isBlank = entries.length === 0;
  if (next === undefined) return isBlank ? isFirst && html`<p class="empty">No entries.</p>` : lineList(entries.map(lineOf));
  const older =
    isBlank || isWanted
      ? h(Page, { address, before: next, isFirst: isFirst && isBlank })
      : html`<button onClick=${() => setWanted(true)}>Show older entries</button>`;
  return [!isBlank && lineList(entries.map(lineOf)), older];
}

const marks: Readonly<Record<AuditEntry["kind"], Mark>> = {
  request: "act",
  run: "runs",
  automatic: "runs",
  access: "look",
  refusal: "refuse",
};

/** The fields that have their own place in a line. The stored name of a step and the digest of a plan are only in an export. */
const placed = ["approve", "detail", "digest", "reason", "run", "status", "step"];

function lineOf(entry: AuditEntry): Line {
  const { at, data, door, kind, machine, seq, who } = entry;
  const { detail, reason, run, status } = data;
  const isNews = ([key, value]: [string, unknown]) =>
    !placed.includes(key) && value !== false && value !== machine && !isEmpty(value) && !(key === "scope" && value === "machine");
  const field = ([key, value]: [string, unknown]) =>
    key === "acts" && Array.isArray(value)
      ? `Actions: ${value.join(", ").replaceAll("-", " ")}`
      : html`${nameOf(key)}${value !== true && html`: ${tree(value)}`}`;
  const told = Object.entries(data).filter(isNews).map(field);
  return {
    key: String(seq),
    at: Date.parse(at),
    is: marks[kind],
    subject: who,
    what: auditText(entry, board.peek()?.operations ?? {}),
    to: typeof run === "string" ? toRun(run) : undefined,
    below: [reason !== status && reason, detail, ...told].filter(Boolean).map((part, index) => html`${index > 0 && "; "}${part}`),
    more: door,
  };
}
