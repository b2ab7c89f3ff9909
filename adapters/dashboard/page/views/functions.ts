import type { Board, FunctionView } from "../../../operator/port.ts";
import { useRead } from "../api.ts";
import { refreshCount } from "../live.ts";
import { functionOrders } from "../orders.ts";
import { filterBox, type Line, lines, noMatch } from "../parts/lines.ts";
import { html, type Mark, mark, problem, say, type View } from "../parts/marks.ts";
import { orderButton } from "../parts/order.ts";
import { route, toRun } from "../route.ts";
import { notice } from "../sending.ts";
import { byWhom, count, joined, some, statuses, when } from "../words.ts";

/** Every function with its trigger and its results, the site's own first. */
export function Functions({ board: { runs } }: { board: Board }): View {
  // The stream carries no functions. They change when a run begins or ends, and after a command from this page.
  const version = [refreshCount.value, notice.value, ...runs.map(({ id, open }) => id + open)].join();
  const { data, error } = useRead<{ functions: FunctionView[] }>("v1/functions", version);
  if (!data) return [say("function", "Functions"), problem(error) ?? html`<p class="empty">Loading…</p>`];
  const text = route.value.query.get("q") ?? "";
  const words = text.toLowerCase().split(/\s+/);
  const matches = ({ disabled, failing, id, paused, trigger }: FunctionView) => {
    const about = joined([id, trigger, paused && "paused", disabled && "disabled", failing && "failing"], " ").toLowerCase();
    return words.every((word) => about.includes(word));
  };
  const { builtin = [], own = [] } = Object.groupBy(data.functions.filter(matches), (one) => (one.builtin ? "builtin" : "own"));
  const first = html`<p class="empty">You have no functions yet. Create one: <code>${"lightsout functions new <name>"}</code></p>`;
  return html`${headline(data.functions)}
    <div class="stack">
      ${filterBox("Filter functions", "Name, trigger, “failing” or “paused”")}${problem(error)}
      ${lines("Your functions", own.map(lineOf)) || (!text && first)}
      ${lines("Built-in functions", builtin.map(lineOf))}
      ${own.length + builtin.length === 0 && noMatch(text)}
    </div>`;
}

function headline(functions: readonly FunctionView[]): View {
  const sentence = (state: "failing" | "disabled" | "paused"): string | undefined => {
    const ids = functions.filter((one) => one[state] && !(state === "paused" && one.disabled)).map(({ id }) => id);
    return ids.length === 0 ? undefined : `${some(ids)} ${ids.length === 1 ? "is" : "are"} ${state}.`;
  };
  const [failing, paused] = [joined([sentence("disabled"), sentence("failing")], " "), sentence("paused")];
  if (failing) return say("fault", failing, paused);
  return paused ? say("freeze", paused) : say("check", "No function is failing or paused.");
}

const timeOf = (time: string): string => when(Date.parse(time));

function markOf({ disabled, failing, open, paused }: FunctionView): Mark {
  if (disabled) return "fault";
  if (paused) return "freeze";
  if (failing) return "fault";
  return open > 0 ? "work" : "ready";
}

function lineOf(view: FunctionView): Line {
  const { disabled, failing, id, lastError, nextAt, open, paused, recent, trigger } = view;
  const facts = [`Trigger: ${trigger}`, nextAt && `Next run: ${timeOf(nextAt)}`, open > 0 && `${count(open, "run")} in progress`];
  const pause =
    paused && joined([`${disabled ? "Disabled" : `Paused${byWhom(paused.by)}`} since ${timeOf(paused.since)}`, paused.reason], ": ");
  return {
    key: id,
    is: markOf(view),
    subject: id,
    what: disabled ? "is disabled" : paused ? "is paused" : failing && "is failing",
    below: [
      html`<p>${joined(facts, ". ")}</p>`,
      pause && html`<p class="pause">${pause}</p>`,
      lastError &&
        html`<a class="last-error ${failing ? "failing" : ""}" href=${toRun(lastError.run)} data-row>
          <span class="to">Last error, ${timeOf(lastError.at)}</span>: ${lastError.detail}
        </a>`,
      recent.length > 0 && html`<ol class="results" aria-label="Recent runs of ${id}, newest first">${recent.map(result)}</ol>`,
    ],
    action: orderButton(paused ? functionOrders.resume : functionOrders.pause, [id]),
  };
}

function result({ at, outcome: { status }, run }: FunctionView["recent"][number]): View {
  const label = `${statuses[status]}, ${timeOf(at)}`;
  const is = status === "ok" ? "check" : status === "failed" ? "fault" : "refuse";
  return html`<li key=${run}><a href=${toRun(run)} title=${label}>${mark(is, label)}</a></li>`;
}
