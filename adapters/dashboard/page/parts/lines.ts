import type { AttentionEntry } from "#events";
import type { RunLine } from "../../../operator/port.ts";
import { orders, stop } from "../orders.ts";
import { route, setQuery, toMachine, toRun } from "../route.ts";
import { capital, detailOf, span, when } from "../words.ts";
import { actionButton, nextCommands } from "./advice.ts";
import { html, type Mark, mark, section, type View } from "./marks.ts";
import { orderButton } from "./order.ts";
import { troubleshooting } from "./problem-help.ts";

/** One thing that has happened or will happen. */
export interface Line {
  readonly key: string;
  readonly at?: number;
  readonly is: Mark;
  readonly subject?: string | undefined;
  readonly what: View;
  readonly to?: string | undefined;
  readonly below?: View;
  /** A column between the text and `more`. */
  readonly beside?: View;
  readonly more?: string | undefined;
  readonly action?: View;
}

function line({ action, at, below, beside, is, key, more, subject, to, what }: Line): View {
  const text = html`<b>${subject}</b> ${what}`;
  return html`<li key=${key}>
    ${at !== undefined && html`<time>${when(at)}</time>`}${mark(is)}
    <div class="what">${to ? html`<a href=${to} data-row>${text}</a>` : text}${below && html`<div class="small quiet">${below}</div>`}</div>
    ${beside}<span class="more small faint">${more}</span><span class="undo">${action}</span>
  </li>`;
}

/** A list without a heading. */
export const lineList = (items: readonly Line[]): View => html`<ul class="lines">${items.map(line)}</ul>`;

/** A list with a heading; nothing if it is empty. */
export const lines = (title: string, items: readonly Line[], aside?: View): View =>
  items.length > 0 && section(title, lineList(items), aside);

const marksOfSuccess: Readonly<Record<string, Mark>> = { sleep: "asleep", wake: "wake", "power-off": "off" };

/** The mark of a run's status. */
export function markOfRun({ function: name, open, status }: RunLine): Mark {
  if (open) return status === "asking" || status === "parked" ? "ask" : "work";
  if (status === "ok") return marksOfSuccess[name] ?? "check";
  return status === "failed" ? "fault" : "refuse";
}

/** A run, with the button that stops or reverses it. */
export function runLine(run: RunLine): Line {
  const { cause, id, key, open, says, startedAt, undo, updatedAt } = run;
  return {
    key: id,
    at: open ? startedAt : updatedAt,
    is: markOfRun(run),
    what: says.split(/( )/).map((word) => (word === key ? html`<b>${word}</b>` : word)),
    to: toRun(id),
    below: [cause && capital(cause), run.progress ?? detailOf(run)].map((text) => text && html`<p>${text}</p>`),
    more: open ? undefined : `took ${span(updatedAt - startedAt)}`,
    action: open ? orderButton(stop(run), [key], "btn-text", "Stop") : undo && orderButton(orders[undo], [key]),
  };
}

/** The mark of something that needs a person. */
export function markOfEntry(entry: AttentionEntry): Mark {
  if (entry.run) return "ask";
  if (entry.severity === "news") return "look";
  return isDrift(entry) ? "differs" : "fault";
}

export const isDrift = ({ kind }: AttentionEntry): boolean => kind === "drift" || kind === "firmware-drift";

/** Whether the problem reports what a machine's `versions.drift` also says. */
export const isVersionDrift = ({ id }: AttentionEntry): boolean => /^drift\/(talos|kubernetes)/.test(id);

/** Something that needs a person, with its commands. */
export function attentionLine(entry: AttentionEntry): Line {
  const { actions, commands, hands, id, machines, run, since, what, why } = entry;
  const toMachines = machines.length > 1 ? `#/machines?${new URLSearchParams({ about: id })}` : machines[0] && toMachine(machines[0]);
  const culprit = actions?.find(({ verb }) => verb.startsWith("functions "))?.target;
  const to = run ? toRun(run) : (toMachines ?? (culprit && `#/functions?${new URLSearchParams({ q: culprit })}`));
  const buttons = nextCommands(entry.advice)
    .slice(0, 2)
    .map((command) => actionButton(command, "btn-soft", machines.length > 1));
  const below = html`${why}${hands && html`<p>Manual step: ${hands}</p>`}${commands.map((command) => html`<code>${command}</code>`)}`;
  return {
    key: id,
    at: Date.parse(since),
    is: markOfEntry(entry),
    what,
    to,
    below: [below, buttons.some(Boolean) && html`<div class="btns">${buttons}</div>`, troubleshooting(entry)],
    action: to && html`<a class="to small" href=${to}>Show</a>`,
  };
}

/** The field that sets `q` in the address. */
export function filterBox(label: string, hint: string): View {
  const read = ({ target }: { target: HTMLInputElement }) => setQuery({ q: target.value });
  const text = route.value.query.get("q") ?? "";
  return html`<label class="filter">
    ${mark("find")}<input data-filter aria-label=${label} placeholder=${hint} value=${text} onInput=${read} /><kbd>/</kbd>
  </label>`;
}

const clear = () => setQuery({ q: "", state: "", about: "" });
/** The button that removes every filter. */
export const clearFilter = html`<button class="btn-text" data-clear onClick=${clear}>Clear</button>`;

/** What a list shows when its filter leaves nothing. */
export const noMatch = (text: string): View => html`<p class="empty">Nothing matches${text && ` “${text}”`}. ${clearFilter}</p>`;
