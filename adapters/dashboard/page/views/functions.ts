import type { Board, FunctionView } from "../../../operator/port.ts";
import { useRead } from "../api.ts";
import { refreshCount } from "../live.ts";
import { functionOrders } from "../orders.ts";
import { filterBox, type Line, lineList, lines, noMatch } from "../parts/lines.ts";
import { html, type Mark, mark, problem, say, type View } from "../parts/marks.ts";
import { orderButton } from "../parts/order.ts";
import { route, toRun } from "../route.ts";
import { notice } from "../sending.ts";
import { testEvent } from "../test-event.ts";
import { byWhom, count, joined, some, statuses, when } from "../words.ts";

/** Every function with its trigger and its results, the site's own first. */
export function Functions({ board: { runs } }: { board: Board }): View {
  // The stream carries no functions. They change when a run begins or ends, and after a command from this page.
  const version = [refreshCount.value, notice.value, ...runs.map(({ id, open }) => id + open)].join();
  const { data, error } = useRead<{ functions: FunctionView[] }>("v1/functions", version);
  if (!data) return [say("function", "Functions"), problem(error) ?? html`<p class="empty">Loading…</p>`];
  const text = route.value.query.get("q") ?? "";
  const words = text.toLowerCase().split(/\s+/);
  const matches = ({ disabled, failing, id, paused, replaces, trigger, warnings }: FunctionView) => {
    const states = [paused && "paused", disabled && "disabled", failing && "failing", replaces && "replaces", warnings && "warnings"];
    const about = joined([id, trigger, ...states], " ").toLowerCase();
    return words.every((word) => about.includes(word));
  };
  const { builtin = [], own = [] } = Object.groupBy(data.functions.filter(matches), (one) => (one.builtin ? "builtin" : "own"));
  const isShown = ({ failing, paused }: FunctionView) => text !== "" || failing || paused;
  const { shown = [], folded = [] } = Object.groupBy(builtin, (one) => (isShown(one) ? "shown" : "folded"));
  const line = (view: FunctionView) => lineOf(view, data.functions);
  const more = count(folded.length, `${shown.length > 0 ? "more " : ""}built-in function`);
  const first = html`<p class="empty">You have no functions yet. Create one: <code>${"lightsout functions new <name>"}</code></p>`;
  return html`${headline(data.functions)}
    <div class="stack">
      ${filterBox("Filter functions", "Name, trigger, “failing” or “paused”")}${problem(error)}
      ${lines("Your functions", own.map(line)) || (!text && first)}
      ${lines("Built-in functions", shown.map(line))}
      ${folded.length > 0 && html`<details key="builtins" class="builtins"><summary>${more}</summary>${lineList(folded.map(line))}</details>`}
      ${own.length + builtin.length === 0 && noMatch(text)}
    </div>`;
}

function headline(functions: readonly FunctionView[]): View {
  const sentence = (state: "failing" | "disabled" | "paused"): string | undefined => {
    const ids = functions.filter((one) => one[state] && !(state === "paused" && one.disabled)).map(({ id }) => id);
    return ids.length === 0 ? undefined : `${some(ids)} ${ids.length === 1 ? "is" : "are"} ${state}.`;
  };
  const [failing, paused] = [joined([sentence("disabled"), sentence("failing")], " "), sentence("paused")];
  const warned = functions.filter(({ warnings }) => warnings).map(({ id }) => id);
  const warnings = warned.length > 0 && `${some(warned)} ${warned.length === 1 ? "has" : "have"} warnings.`;
  if (failing) return say("fault", failing, joined([paused, warnings], " "));
  if (paused) return say("freeze", paused, warnings);
  return warnings ? say("look", warnings) : say("check", "No function is failing or paused.");
}

const timeOf = (time: string): string => when(Date.parse(time));

function markOf({ disabled, failing, open, paused }: FunctionView): Mark {
  if (disabled) return "fault";
  if (paused) return "freeze";
  if (failing) return "fault";
  return open > 0 ? "work" : "ready";
}

/** How a site's function last ended. The line of the last error has the reason of a failure. */
function lastRun({ lastError, recent: [last] }: FunctionView): View {
  if (!last) return html`<p>No recent run.</p>`;
  const { detail, result, status } = last.outcome;
  const words = joined([statuses[status], last.run !== lastError?.run && (result ?? detail)], ": ");
  return html`<a class="last-run" href=${toRun(last.run)} data-row><span class="to">Last run, ${timeOf(last.at)}</span>: ${words}</a>`;
}

function testButton({ event, id }: FunctionView, all: readonly FunctionView[]): View {
  if (!event) return undefined;
  const others = all.filter((one) => one.id !== id && (one.event?.type ?? one.trigger) === event.type).map((one) => one.id);
  return orderButton(testEvent(event, others), [id], "btn-text", "Test");
}

function lineOf(view: FunctionView, all: readonly FunctionView[]): Line {
  const { builtin, description, disabled, failing, id, lastError, nextAt, open, paused, recent, replaces, trigger, warnings = [] } = view;
  const state = disabled ? "is disabled" : paused ? "is paused" : failing && "is failing";
  const facts = [`Trigger: ${trigger}`, nextAt && `Next run: ${timeOf(nextAt)}`, open > 0 && `${count(open, "run")} in progress`];
  const pause =
    paused && joined([`${disabled ? "Disabled" : `Paused${byWhom(paused.by)}`} since ${timeOf(paused.since)}`, paused.reason], ": ");
  return {
    key: id,
    is: markOf(view),
    subject: id,
    what: joined([replaces && "replaces the built-in function", state], ", and "),
    below: [
      description && html`<p>${description}</p>`,
      html`<p>${joined(facts, ". ")}</p>`,
      pause && html`<p class="pause">${pause}</p>`,
      warnings.map(({ at, fix, text }) => html`<p class="warning">Warning: ${text}. ${fix}.${at && html`<code>${at}</code>`}</p>`),
      !builtin && lastRun(view),
      lastError &&
        html`<a class="last-error ${failing ? "failing" : ""}" href=${toRun(lastError.run)} data-row>
          <span class="to">Last error, ${timeOf(lastError.at)}</span>: ${lastError.detail}
        </a>`,
      recent.length > 0 && html`<ol class="results" aria-label="Recent runs of ${id}, newest first">${recent.map(result)}</ol>`,
    ],
    action: html`<span class="actions">${testButton(view, all)}${orderButton(functionOrders[paused ? "resume" : "pause"], [id])}</span>`,
  };
}

function result({ at, outcome: { status }, run }: FunctionView["recent"][number]): View {
  const label = `${statuses[status]}, ${timeOf(at)}`;
  const is = status === "ok" ? "check" : status === "failed" ? "fault" : "refuse";
  return html`<li key=${run}><a href=${toRun(run)} title=${label}>${mark(is, label)}</a></li>`;
}
