import type { Board, RunLine } from "../../../operator/port.ts";
import { path, useRead } from "../api.ts";
import { filterBox, lines, markOfRun, noMatch, runLine } from "../parts/lines.ts";
import { html, problem, say, type View } from "../parts/marks.ts";
import { route } from "../route.ts";
import { count } from "../words.ts";

/** The runs that have not ended, and the last ones that have. A filter also looks among older ones. */
export function Runs({ board: { runs } }: { board: Board }): View {
  const text = route.value.query.get("q") ?? "";
  const { ask = [], work = [], ended = [] } = Object.groupBy(runs, (run) => (run.open ? markOfRun(run) : "ended"));
  const { data, error } = useRead<RunLine[]>(text ? path`screen/runs?q=${text}` : undefined, ended[0]?.id);
  const words = text.toLowerCase().split(/\s+/);
  const matches = (run: RunLine) =>
    words.every((word) => [run.id, run.function, run.key, run.status, run.reason, run.cause].join(" ").toLowerCase().includes(word));
  const list = (title: string, some: readonly RunLine[], aside?: string) => lines(title, some.filter(matches).map(runLine), aside);
  const lists = [
    list("Waiting for you", ask),
    list("In progress", work),
    list("Finished", data ?? ended, text ? "up to 100 of the last 2,000" : "up to the last 50"),
  ];
  const working = work.length > 0 ? `${count(work.length, "run is", "runs are")} in progress.` : "No runs are in progress.";
  const waiting = `${count(ask.length, "run is", "runs are")} waiting for you.`;
  const empty = text ? noMatch(text) : html`<p class="empty">A run starts when a machine fails or you request an action.</p>`;
  return html`${ask.length > 0 ? say("ask", waiting, working) : say(work.length > 0 ? "work" : "check", working)}
    <div class="stack">
      ${filterBox("Filter runs", "Machine, function, id, or “failed”")}${problem(error)}${lists.some(Boolean) ? lists : empty}
    </div>`;
}
